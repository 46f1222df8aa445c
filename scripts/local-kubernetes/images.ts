import {
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { bundle } from '../bundle-programs.ts';
import { createDataFolder, writeImageFiles } from '../image-files.ts';
import { run, succeeds } from './command.ts';
import { packImage, type Image } from './image.ts';
import { IMAGES_FOLDER } from './paths.ts';

export const PAUSE_IMAGE = 'registry.local/pause:test';
export const PRODUCT_IMAGE = 'registry.local/atomicraft:test';

const BUSYBOX = '/bin/busybox';
const BASE_IMAGE = 'registry.local/node:test';
const PATH = 'PATH=/usr/local/bin:/usr/bin:/bin';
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
  'grep',
  'tar',
];

/** Builds the pause image and the product image. */
export async function packImages(): Promise<void> {
  // Nodes import every archive in this folder, so remove those of earlier runs.
  rmSync(IMAGES_FOLDER, { recursive: true, force: true });
  mkdirSync(IMAGES_FOLDER, { recursive: true });
  // The pause container only has to keep the namespaces of its pod open.
  const pause = { Entrypoint: [BUSYBOX, 'sleep', String(2 ** 31 - 1)], User: '65535:65535' };
  await pack({ reference: PAUSE_IMAGE, config: pause }, copyBusybox);
  const config = {
    Entrypoint: ['node', '/app/deploy/entrypoint.mjs'],
    Env: [PATH, 'NODE_ENV=production'],
    WorkingDir: '/app',
    User: '65532:65532',
  };
  await pack({ reference: PRODUCT_IMAGE, config, owners: { './data': 65_532 } }, fillProductImage);
}

/**
 * Writes an OCI archive with this machine's Node, npm and BusyBox. It replaces the Node image as the base
 * of deploy/Dockerfile (NODE_IMAGE) where no registry is reachable. `buildah pull oci-archive:FILE`
 * loads it and prints its ID.
 */
export async function packBaseImage(archive: string): Promise<void> {
  const fill = async (root: string): Promise<void> => {
    await fillBaseImage(root);
    await copyNpm(root);
  };
  await pack({ reference: BASE_IMAGE, config: { Env: [PATH] } }, fill, archive);
}

/** Adds this machine's npm to the root file system of an image. */
export async function copyNpm(root: string): Promise<void> {
  // npm names its own program for the commands that it runs. The `npm` on the PATH may be a wrapper.
  const program = await run('npm', ['exec', '--call', 'echo "$npm_execpath"']);
  const source = join(realpathSync(program.trim()), '../..');
  const folder = '/usr/local/lib/node_modules/npm';
  cpSync(source, join(root, folder), { recursive: true, dereference: true });
  const wrapper = `#!/bin/sh\nexec node ${folder}/bin/npm-cli.js "$@"\n`;
  writeFileSync(join(root, 'usr/local/bin/npm'), wrapper, { mode: 0o755 });
}

async function fillBaseImage(root: string): Promise<void> {
  for (const folder of ['proc', 'sys', 'dev', 'tmp', 'usr/local/bin', 'bin', 'etc']) {
    mkdirSync(join(root, folder), { recursive: true });
  }
  await copyProgram(process.execPath, join(root, 'usr/local/bin/node'), root);
  await copyBusybox(root);
  for (const tool of SHELL_TOOLS) symlinkSync('busybox', join(root, 'bin', tool));
  writeFileSync(join(root, 'etc/nsswitch.conf'), 'hosts: files dns\n');
}

/** Adds the same files to the base as deploy/Dockerfile does, without needing a builder. */
async function fillProductImage(root: string): Promise<void> {
  await writeImageFiles(root);
  createDataFolder(root);
  await fillBaseImage(root);
  // Tests run scripts in pods that import the client library.
  const outfile = join(root, 'app/dist/client/index.js');
  await bundle({ entryPoints: ['client/index.ts'], outfile, format: 'esm' });
}

export async function copyBusybox(root: string): Promise<void> {
  const to = join(root, BUSYBOX);
  mkdirSync(dirname(to), { recursive: true });
  const isDynamic = await succeeds('ldd', [BUSYBOX]);
  if (isDynamic) await copyProgram(BUSYBOX, to, root);
  else copyFileSync(BUSYBOX, to);
}

/** Copies a program and its shared libraries. */
async function copyProgram(program: string, to: string, root: string): Promise<void> {
  copyFileSync(program, to);
  const linked = (await run('ldd', [program])).match(/\/\S+(?= \()/g) ?? [];
  const libc = linked.find((library) => basename(library).startsWith('libc.so')) ?? '';
  const beside = NAME_SERVICE_LIBRARIES.map((name) => join(dirname(libc), name));
  for (const library of [...linked, ...beside].filter((file) => existsSync(file))) {
    // The image has no ld.so.cache, so the loader searches only its default folders, such as that of libc.
    const folder = dirname(basename(library).startsWith('ld-') ? library : libc);
    mkdirSync(join(root, folder), { recursive: true });
    copyFileSync(library, join(root, folder, basename(library)));
  }
}

/** Writes the archive of an image whose files `fill` puts into an empty folder. */
export async function pack(
  image: Image,
  fill: (root: string) => Promise<void>,
  archive = join(IMAGES_FOLDER, `${basename(image.reference).replace(':', '-')}.tar`),
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'atomicraft-image-'));
  try {
    // mkdtemp gives access only to the owner, and containers run as other users.
    chmodSync(root, 0o755);
    await fill(root);
    await packImage(root, { ...image, archive });
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}
