import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as client from '../../../client/index.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';

const ROOT = resolve(import.meta.dirname, '../../..');
const CACHE = join(ROOT, '.cache/commits');
const SOURCES = [
  ...['.npmrc', 'package.json', 'package-lock.json', 'tsconfig.json'],
  ...['client', 'proto', 'scripts', 'server'],
];
const INSTALL = ['ci', '--omit=dev', '--ignore-scripts', '--prefer-offline', '--loglevel=error'];
const BUNDLE = `
  const { bundleProgram } = await import('./scripts/bundle-programs.ts');
  await bundleProgram('atomic-server');
  await bundleProgram('atomic');`;

/** The programs and the client of a commit. */
export type Build = {
  /** The path of `atomic-server`. */
  readonly server: string;
  /** The path of `atomic`. */
  readonly cli: string;
  readonly client: Pick<typeof client, 'connect' | 'MembershipClient'>;
};

export type CommitBuild = Build & { readonly commit: string };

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
  if (!existsSync(folder)) {
    print?.(`building ${commit}, once ...`);
    await build(commit, folder);
  }
  const clientUrl = pathToFileURL(join(folder, 'client/index.ts')).href;
  return {
    commit,
    server: join(folder, 'dist/atomic-server/main.cjs'),
    cli: join(folder, 'dist/atomic/main.js'),
    client: (await import(clientUrl)) as Build['client'],
  };
}

async function commitOf(revision: string): Promise<string> {
  const args = ['rev-parse', '--short=8', '--verify', '--end-of-options', `${revision}^{commit}`];
  try {
    return (await run('git', args, { cwd: ROOT })).trim();
  } catch (cause) {
    const remedy = 'use a Git clone with the whole history (git fetch --unshallow)';
    throw new Error(`cannot find the commit ${revision} to build it; ${remedy}`, { cause });
  }
}

async function build(commit: string, folder: string): Promise<void> {
  mkdirSync(CACHE, { recursive: true });
  const cwd = mkdtempSync(`${folder}.unfinished-`);
  try {
    const archive = join(cwd, 'sources.tar');
    await run('git', ['archive', `--output=${archive}`, commit, ...SOURCES], { cwd: ROOT });
    await run('tar', ['-xf', archive], { cwd });
    rmSync(archive);
    await run('npm', [...INSTALL, `--prefix=${cwd}`], { cwd });
    // Only esbuild comes from this clone, because imports also search the folders above.
    await run(process.execPath, ['--input-type=module', '--eval', BUNDLE], { cwd });
    renameSync(cwd, folder);
  } catch (error) {
    // Another process may have finished first.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
