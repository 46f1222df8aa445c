import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { run, succeeds } from './command.ts';
import { packImage } from './image.ts';
import { IMAGES_FOLDER } from './paths.ts';

export const PAUSE_IMAGE = 'registry.local/pause:test';
export const PRODUCT_IMAGE = 'registry.local/atomicraft:test';

type LockFile = {
  readonly packages: Readonly<
    Record<string, { readonly dev?: boolean; readonly optional?: boolean }>
  >;
};

const BUSYBOX = '/bin/busybox';
const PROJECT = resolve(import.meta.dirname, '../..');
/** glibc loads these for name resolution at run time, so ldd does not list them. */
const NAME_SERVICE_LIBRARIES = ['libnss_dns.so.2', 'libnss_files.so.2', 'libresolv.so.2'];
/** BusyBox commands for tests and for debugging inside a container. */
const SHELL_TOOLS = [
  'sh',
  'cat',
  'ls',
  'ps',
  'nslookup',
  'sleep',
  'wget',
  'rm',
  'kill',
  'du',
  'find',
];

/** A wrapper script that provides the `atomic` command inside a container. */
const ATOMIC = '#!/bin/sh\nexec /usr/bin/node /app/deploy/entrypoint.mjs client "$@"\n';

/** Builds the pause image and the product image. */
export async function packImages(): Promise<void> {
  // Nodes import every archive in this folder, so remove those of earlier runs.
  rmSync(IMAGES_FOLDER, { recursive: true, force: true });
  mkdirSync(IMAGES_FOLDER, { recursive: true });
  // The pause container only has to keep the namespaces of its pod open.
  const pause = { Entrypoint: [BUSYBOX, 'sleep', String(2 ** 31 - 1)], User: '65535:65535' };
  await pack(PAUSE_IMAGE, pause, copyBusybox);
  const config = {
    Entrypoint: ['/usr/bin/node', '/app/deploy/entrypoint.mjs'],
    Env: ['PATH=/usr/bin:/bin', 'NODE_ENV=production'],
    WorkingDir: '/app',
    User: '65532:65532',
  };
  await pack(PRODUCT_IMAGE, config, fillProductImage);
}

/** Creates the same contents as deploy/Dockerfile, without needing a Docker daemon. */
async function fillProductImage(root: string): Promise<void> {
  for (const folder of ['proc', 'sys', 'dev', 'data', 'tmp', 'usr/bin', 'bin', 'etc', 'app']) {
    mkdirSync(join(root, folder), { recursive: true });
  }
  await copyProgram(process.execPath, join(root, 'usr/bin/node'), root);
  await copyBusybox(root);
  for (const tool of SHELL_TOOLS) symlinkSync('busybox', join(root, 'bin', tool));
  writeFileSync(join(root, 'usr/bin/atomic'), ATOMIC, { mode: 0o755 });
  writeFileSync(join(root, 'etc/passwd'), 'nonroot:x:65532:65532::/app:/bin/sh\n');
  writeFileSync(join(root, 'etc/group'), 'nonroot:x:65532:\n');
  writeFileSync(join(root, 'etc/nsswitch.conf'), 'hosts: files dns\n');
  const app = join(root, 'app');
  await run(process.execPath, [join(PROJECT, 'scripts/build.ts')], { cwd: PROJECT });
  for (const part of ['dist', 'package.json', 'deploy/entrypoint.mjs']) {
    cpSync(join(PROJECT, part), join(app, part), { recursive: true });
  }
  for (const folder of productionPackages()) {
    cpSync(join(PROJECT, folder), join(app, folder), { recursive: true, dereference: true });
  }
}

/** Returns the folders of the production dependencies in the lock file. */
function productionPackages(): readonly string[] {
  const lock = JSON.parse(readFileSync(join(PROJECT, 'package-lock.json'), 'utf8')) as LockFile;
  return Object.entries(lock.packages)
    .filter(([folder, { dev, optional }]) => folder !== '' && dev !== true && optional !== true)
    .map(([folder]) => folder);
}

async function copyBusybox(root: string): Promise<void> {
  const to = join(root, BUSYBOX);
  mkdirSync(dirname(to), { recursive: true });
  const isDynamic = await succeeds('ldd', [BUSYBOX]);
  if (isDynamic) await copyProgram(BUSYBOX, to, root);
  else copyFileSync(BUSYBOX, to);
}

/** Copies a program and its shared libraries. */
async function copyProgram(program: string, to: string, root: string): Promise<void> {
  copyFileSync(program, to);
  const linked = (await run('ldd', [program])).match(/\/lib\S+/g) ?? [];
  const [first = ''] = linked;
  const beside = NAME_SERVICE_LIBRARIES.map((name) => join(dirname(first), name));
  for (const library of [...linked, ...beside]) {
    mkdirSync(join(root, dirname(library)), { recursive: true });
    if (existsSync(library)) copyFileSync(library, join(root, library));
  }
}

async function pack(
  reference: string,
  config: Parameters<typeof packImage>[1]['config'],
  fill: (root: string) => Promise<void>,
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'atomicraft-image-'));
  try {
    await fill(root);
    const name = reference.slice(reference.lastIndexOf('/') + 1).replace(':', '-');
    await packImage(root, { reference, config, archive: join(IMAGES_FOLDER, `${name}.tar`) });
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}
