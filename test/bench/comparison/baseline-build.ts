import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { run } from '../../../scripts/local-kubernetes/command.ts';

const PROJECT = resolve(import.meta.dirname, '../../..');
const BUILDS_FOLDER = join(PROJECT, '.cache/builds');
const SOURCES = ['client', 'proto', 'scripts', 'server', 'package.json', 'tsconfig.json'];
const SERVER_FILE = 'dist/atomic-server/main.cjs';
const BUNDLE_SERVER =
  "await (await import('./scripts/bundle-programs.ts')).bundleProgram('atomic-server')";

/**
 * Returns the path of the server's bundle at a commit. The first call builds it from this
 * repository's history with the installed dependencies, and caches it.
 *
 * @throws Error if the clone does not contain the commit.
 */
export async function serverOfCommit(commit: string): Promise<string> {
  const folder = join(BUILDS_FOLDER, commit);
  if (!existsSync(folder)) await buildInto(folder, commit);
  return join(folder, SERVER_FILE);
}

async function buildInto(folder: string, commit: string): Promise<void> {
  mkdirSync(BUILDS_FOLDER, { recursive: true });
  const unfinished = mkdtempSync(`${folder}-`);
  try {
    await extractSources(unfinished, commit);
    symlinkSync('../../../node_modules', join(unfinished, 'node_modules'));
    await run(process.execPath, ['--input-type=module', '--eval', BUNDLE_SERVER], {
      cwd: unfinished,
    });
    // Another process may have finished the same build in the meantime.
    if (!existsSync(folder)) renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
}

async function extractSources(folder: string, commit: string): Promise<void> {
  const archive = join(folder, 'sources.tar');
  try {
    await run('git', ['archive', `--output=${archive}`, commit, ...SOURCES], {
      cwd: PROJECT,
    });
  } catch (cause) {
    throw new Error(
      `cannot read commit ${commit}, from which the baseline is built. Use a Git clone ` +
        'with the full history; in a shallow clone, run `git fetch --unshallow`.',
      { cause },
    );
  }
  await run('tar', ['-xf', archive], { cwd: folder });
  rmSync(archive);
}
