import { rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { MembershipClient } from '../../../client/admin/index.ts';
import type { connect } from '../../../client/index.ts';
import {
  buildOnce,
  commitOf,
  extract,
  installDependencies,
} from '../../../scripts/commit-sources.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';

const ROOT = resolve(import.meta.dirname, '../../..');
const CACHE = join(ROOT, '.cache/commits');
const SOURCES = [
  ...['.npmrc', 'package.json', 'package-lock.json', 'tsconfig.json'],
  ...['client', 'common', 'proto', 'scripts', 'server'],
];
const BUNDLE = `
  const { bundleProgram } = await import('./scripts/bundle-programs.ts');
  await bundleProgram('atomic-server');
  await bundleProgram('atomic');`;
const IMAGE_FILES = `await (await import('./scripts/image-files.ts')).buildImageFiles();`;

/** The programs and the client of a commit. */
export type Build = {
  /** The path of `atomic-server`. */
  readonly server: string;
  /** The path of `atomic`. */
  readonly cli: string;
  readonly client: {
    readonly connect: typeof connect;
    readonly MembershipClient: typeof MembershipClient;
  };
};

export type CommitBuild = Build & {
  readonly commit: string;
  /** The path of the client's entry point. */
  readonly clientModule: string;
};

/**
 * Builds a commit with the dependencies in its own lock file, unless its build is cached. Several
 * processes may call it at once.
 *
 * @throws Error if this clone does not have the commit, or npm cannot install its dependencies.
 */
export async function buildCommit(
  revision: string,
  print?: (line: string) => void,
): Promise<CommitBuild> {
  const commit = await commitOf(revision);
  const folder = join(CACHE, commit);
  await buildOnce(folder, async (cwd) => {
    print?.(`building ${commit}, once ...`);
    await extract(commit, SOURCES, cwd);
    await installDependencies(cwd);
    // Only esbuild comes from this clone, because imports also search the folders above.
    await run(process.execPath, ['--input-type=module', '--eval', BUNDLE], { cwd });
  });
  const clientModule = join(folder, 'client/index.ts');
  const entries = [clientModule, join(folder, 'client/admin/index.ts')];
  const modules = await Promise.all(
    entries.map((path) => import(pathToFileURL(path).href) as Promise<object>),
  );
  return {
    commit,
    clientModule,
    server: join(folder, 'dist/atomic-server/main.cjs'),
    cli: join(folder, 'dist/atomic/main.js'),
    client: Object.assign({}, ...modules) as Build['client'],
  };
}

/**
 * Runs a commit's own scripts/build-release.sh with these arguments, unless the result is cached, and
 * returns the root of its sources. That script needs Helm on `path`.
 *
 * @throws Error as `buildCommit` does, or if the script fails.
 */
export async function buildRelease(
  revision: string,
  { tag, repository, path }: Readonly<Record<'tag' | 'repository' | 'path', string>>,
): Promise<string> {
  const commit = await commitOf(revision);
  const folder = join(CACHE, `${commit}-${repository.replaceAll('/', '-')}`);
  await buildOnce(folder, async (cwd) => {
    await extract(commit, [], cwd);
    await run('scripts/build-release.sh', [tag, repository], { cwd, env: { PATH: path } });
    rmSync(join(cwd, 'node_modules'), { recursive: true });
  });
  return folder;
}

/**
 * Like `buildRelease`, but builds only the files of the image, which is much quicker.
 *
 * @throws Error as `buildCommit` does.
 */
export async function buildImageContext(revision: string): Promise<string> {
  const commit = await commitOf(revision);
  const folder = join(CACHE, `${commit}-image`);
  await buildOnce(folder, async (cwd) => {
    await extract(commit, [], cwd);
    await installDependencies(cwd);
    await run(process.execPath, ['--input-type=module', '--eval', IMAGE_FILES], { cwd });
    rmSync(join(cwd, 'node_modules'), { recursive: true });
  });
  return folder;
}

/**
 * Returns the root of a copy of a commit's sources. They import the packages of this clone.
 *
 * @throws Error if this clone does not have the commit.
 */
export async function sourcesOf(revision: string): Promise<string> {
  const commit = await commitOf(revision);
  const folder = join(ROOT, '.cache/sources', commit);
  await buildOnce(folder, (cwd) => extract(commit, [], cwd));
  return folder;
}
