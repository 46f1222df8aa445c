// Builds both targets of deploy/Dockerfile with buildah. Needs root and the npm registry.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { cpSync, globSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { packageVersion } from '../../common/process/version.ts';
import { temporaryFolder } from '../../scripts/deploy/temporary-folder.ts';
import { buildImageFiles, IMAGE_FILES_FOLDER } from '../../scripts/image-files.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { buildDockerfile, type BuiltImage } from '../cluster/support/dockerfile-image.ts';

const BUILD_TIMEOUT_MS = 600_000;
const NOT_SOURCES = new Set(['node_modules', 'dist', '.git', '.cache']);
const TOKEN = randomUUID();
const CREDENTIAL = `//registry.example/:_authToken=${TOKEN}`;

const resources = new DisposableStack();
let fromSource: BuiltImage;
let buildStage: BuiltImage;
let prebuilt: BuiltImage;

async function buildFromSource(...flags: readonly string[]): Promise<BuiltImage> {
  using context = temporaryFolder();
  cpSync('.', context.path, {
    recursive: true,
    filter: (path) => !NOT_SOURCES.has(basename(path)),
  });
  for (const file of ['.npmrc', 'client/.npmrc', 'server/library/.npmrc', 'server/.env', 'token']) {
    writeFileSync(join(context.path, file), CREDENTIAL);
  }
  return await buildDockerfile({ context: context.path, flags, npmSettings: [CREDENTIAL] });
}

/** Like the job that signs a release, this has no sources, so the build stage would fail. */
async function buildFromPrebuiltFiles(): Promise<BuiltImage> {
  using context = temporaryFolder();
  await buildImageFiles();
  const files = [IMAGE_FILES_FOLDER, 'deploy/Dockerfile', '.dockerignore'];
  await run('cp', ['--archive', '--parents', ...files, context.path]);
  return await buildDockerfile({ context: context.path, target: 'prebuilt' });
}

beforeAll(async () => {
  fromSource = resources.use(await buildFromSource());
  buildStage = resources.use(await buildFromSource('--target=build'));
  prebuilt = resources.use(await buildFromPrebuiltFiles());
}, BUILD_TIMEOUT_MS);

afterAll(() => {
  resources.dispose();
});

describe.each([
  ['the sources', () => fromSource],
  ['prebuilt files', () => prebuilt],
])('the image built from %s', (_name, image) => {
  function runAs(user: string, ...command: readonly string[]): Promise<string> {
    const { rootfs } = image();
    const chroot = ['chroot', `--userspec=${user}`, '--groups=', rootfs];
    return run('unshare', [`--mount-proc=${rootfs}/proc`, ...chroot, ...command]);
  }

  it.each(['server', 'client', 'operator'])('runs the %s', async (program) => {
    const { User = '', Entrypoint = [] } = image().config;
    expect(await runAs(User, ...Entrypoint, program, '--version')).toBe(`${packageVersion()}\n`);
  });

  it.each(['65532:65532', '1000730000:0'])(
    'lets %s write to /data, but not to the programs',
    async (user) => {
      const write = (file: string) => runAs(user, '/bin/sh', '-c', `echo >${file} && rm ${file}`);
      await write('/data/file');
      for (const file of ['/file', '/app/file', '/app/deploy/entrypoint.mjs', '/usr/bin/file']) {
        await expect(write(file)).rejects.toThrow('Permission denied');
      }
      expect(readdirSync(join(image().rootfs, 'data'))).toEqual([]);
    },
  );

  it('declares its ports and no volume', () => {
    const { ExposedPorts, Volumes } = image().config;
    expect(ExposedPorts).toEqual({ '6379/tcp': {}, '8300/tcp': {}, '8400/tcp': {} });
    expect(Volumes).toBeUndefined();
  });
});

it('has the same programs and settings in both targets', async () => {
  const folders = [fromSource, prebuilt].map(({ rootfs }) => join(rootfs, 'app'));
  expect(await run('diff', ['--recursive', '--brief', ...folders])).toBe('');
  expect(fromSource.config).toEqual(prebuilt.config);
});

describe('the build stage', () => {
  const installed = (name: string): readonly string[] =>
    globSync(`src/node_modules/${name}`, { cwd: buildStage.rootfs });

  it('installs no development tools except the bundler', () => {
    expect(
      installed('{esbuild,jest,typescript,binaryen,node-linux-*}').map((path) => basename(path)),
    ).toEqual(['esbuild']);
  });

  it('leaves no credential from the secret or the context in any stage', () => {
    const args = ['--recursive', '--files-with-matches', TOKEN, buildStage.store, fromSource.store];
    expect(spawnSync('grep', args, { encoding: 'utf8' })).toMatchObject({ stdout: '', status: 1 });
  });
});
