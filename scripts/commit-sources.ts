// Copies of earlier commits, which are kept in .cache.
import { existsSync, mkdirSync, mkdtempSync, realpathSync, renameSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { run } from './local-kubernetes/command.ts';

const ROOT = resolve(import.meta.dirname, '..');
const INSTALL = [
  'ci',
  '--omit=dev',
  // Up to 0.8.0, a workspace has a Node binary and the build tools.
  '--workspaces=false',
  '--ignore-scripts',
  '--prefer-offline',
  '--loglevel=error',
];

/**
 * Returns the root of a copy of a commit, with the dependencies in its own lock file.
 *
 * @throws Error if this clone does not have the commit, or npm cannot install its dependencies.
 */
export async function installCommit(
  revision: string,
  print?: (line: string) => void,
): Promise<string> {
  const commit = await commitOf(revision);
  const folder = join(ROOT, '.cache/commits', `${commit}-installed`);
  await buildOnce(folder, async (cwd) => {
    print?.(`Installing the commit ${commit} in ${folder}, once ...`);
    await extract(commit, [], cwd);
    await installDependencies(cwd);
  });
  return folder;
}

/** Installs the production dependencies of the sources in `cwd`, without running their scripts. */
export async function installDependencies(cwd: string): Promise<void> {
  await run('npm', [...INSTALL, `--prefix=${cwd}`], { cwd });
}

/** @throws Error if this clone does not have the commit. */
export async function commitOf(revision: string): Promise<string> {
  const args = ['rev-parse', '--short=8', '--verify', '--end-of-options', `${revision}^{commit}`];
  try {
    return (await run('git', args, { cwd: ROOT })).trim();
  } catch (cause) {
    const remedy = 'use a Git clone with the whole history (git fetch --unshallow)';
    throw new Error(`cannot find the commit ${revision} to build it; ${remedy}`, { cause });
  }
}

/** Writes files of a commit to `cwd`; all of them if `paths` is empty. */
export async function extract(
  commit: string,
  paths: readonly string[],
  cwd: string,
): Promise<void> {
  const archive = join(cwd, 'sources.tar');
  await run('git', ['archive', `--output=${archive}`, commit, ...paths], { cwd: ROOT });
  await run('tar', ['-xf', archive], { cwd });
  rmSync(archive);
}

/** Unless `folder` exists, lets `build` fill an empty folder and then gives it that name. */
export async function buildOnce(
  folder: string,
  build: (cwd: string) => Promise<void>,
): Promise<void> {
  if (existsSync(folder)) return;
  mkdirSync(dirname(folder), { recursive: true });
  // npm rejects the lock file if its prefix contains a symbolic link.
  const cwd = realpathSync(mkdtempSync(`${folder}.unfinished-`));
  try {
    await build(cwd);
    renameSync(cwd, folder);
  } catch (error) {
    // Another process may have finished first.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
