import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { connect } from '../../../client/index.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';

const ROOT = resolve(import.meta.dirname, '../../..');
const SOURCES = ['package.json', 'tsconfig.json', 'client', 'proto', 'scripts', 'server'];
const BUNDLE_SERVER = `
  const { bundleProgram } = await import('./scripts/bundle-programs.ts');
  await bundleProgram('atomic-server');`;

/** The server and the client of an earlier commit. */
export type Baseline = {
  readonly commit: string;
  /** The path of the server's bundle. */
  readonly program: string;
  readonly connect: typeof connect;
};

/**
 * Builds a commit with the packages that are installed now, unless its build is cached.
 *
 * @throws Error if this clone does not have the commit.
 */
export async function buildBaseline(
  revision: string,
  print: (line: string) => void,
): Promise<Baseline> {
  const commit = await commitOf(revision);
  const folder = join(ROOT, '.cache/bench', `baseline-${commit}`);
  if (!existsSync(folder)) {
    print(`building ${commit}, once ...`);
    await build(commit, folder);
  }
  const clientUrl = pathToFileURL(join(folder, 'client/index.ts')).href;
  const client = (await import(clientUrl)) as Pick<Baseline, 'connect'>;
  return { commit, program: join(folder, 'dist/atomic-server/main.cjs'), connect: client.connect };
}

async function commitOf(revision: string): Promise<string> {
  const args = ['rev-parse', '--short=8', '--verify', '--end-of-options', `${revision}^{commit}`];
  try {
    return (await run('git', args, { cwd: ROOT })).trim();
  } catch (cause) {
    const remedy = 'fetch the whole history, or pass another --baseline or --no-baseline';
    throw new Error(`this clone has no commit ${revision}; ${remedy}`, { cause });
  }
}

async function build(commit: string, folder: string): Promise<void> {
  const cwd = `${folder}.unfinished`;
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(cwd, { recursive: true });
  const archive = join(cwd, 'sources.tar');
  await run('git', ['archive', `--output=${archive}`, commit, ...SOURCES], { cwd: ROOT });
  await run('tar', ['-xf', archive], { cwd });
  rmSync(archive);
  // The bundler finds its assets below the working directory. Imports search the folders above.
  const packages = join(cwd, 'node_modules');
  symlinkSync(join(ROOT, 'node_modules'), packages);
  await run(process.execPath, ['--input-type=module', '--eval', BUNDLE_SERVER], { cwd });
  rmSync(packages);
  renameSync(cwd, folder);
}
