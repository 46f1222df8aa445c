import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { bundle } from '../../scripts/bundle-programs.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';

/** The last commit whose server supports only format version 1. */
export const BASELINE_COMMIT = 'eef321195a139d2f522cb65a2a3194d65324fa3a';
/** The last commit before the Redis protocol port. Its server supports format version 2. */
export const FORMAT_2_COMMIT = 'a003db4a181db51a49b0f1e515358c8d2e8f2b73';

const PROJECT = resolve(import.meta.dirname, '../..');
const BUILDS_FOLDER = join(PROJECT, '.cache/builds');
const SOURCES = ['client', 'proto', 'scripts', 'server', 'package.json', 'tsconfig.json'];
const SERVER_FILE = 'dist/atomic-server/main.cjs';
const CLIENT_FILE = 'dist/client.mjs';
const BUNDLE_SERVER =
  "await (await import('./scripts/bundle-programs.ts')).bundleProgram('atomic-server')";

/** The client API of the baseline commit, which later clients still offer. */
export type BaselineClient = AsyncDisposable & {
  get(id: bigint): Promise<bigint>;
  exchange(id: bigint, value: bigint): Promise<bigint>;
  compareExchange(
    id: bigint,
    values: { readonly expectedValue: bigint; readonly newValue: bigint },
  ): Promise<{ readonly exchanged: boolean; readonly oldValue: bigint }>;
};

export type BaselineBuild = {
  /** Path of the server's bundle. */
  readonly server: string;
  readonly connect: (options: {
    readonly servers: string;
    readonly timeoutMs: number;
    readonly exactlyOnce?: boolean;
  }) => BaselineClient;
};

/**
 * Returns the server and client of `BASELINE_COMMIT`. The first call builds them from this
 * repository's history with the installed dependencies, and caches them.
 *
 * @throws Error if the clone does not contain the commit.
 */
export async function baselineBuild(): Promise<BaselineBuild> {
  const folder = await cachedBuild(BASELINE_COMMIT);
  const clientUrl = pathToFileURL(join(folder, CLIENT_FILE)).href;
  const { connect } = (await import(clientUrl)) as Pick<BaselineBuild, 'connect'>;
  return { server: join(folder, SERVER_FILE), connect };
}

/** Returns the path of the server's bundle at any commit, built and cached like the baseline. */
export async function serverOfCommit(commit: string): Promise<string> {
  return join(await cachedBuild(commit), SERVER_FILE);
}

async function cachedBuild(commit: string): Promise<string> {
  const folder = join(BUILDS_FOLDER, commit);
  if (!existsSync(folder)) await buildInto(folder, commit);
  return folder;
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
    await bundle({
      entryPoints: [join(unfinished, 'client/index.ts')],
      outfile: join(unfinished, CLIENT_FILE),
      format: 'esm',
      packages: 'external',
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
