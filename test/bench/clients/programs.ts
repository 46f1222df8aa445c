// Builds the drivers. One driver of each language serves this tree, the baseline and Valkey.
import { cpSync, mkdtempDisposableSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { bundleProgram } from '../../../scripts/bundle-programs.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { buildCommit, sourcesOf } from '../../support/releases/commit-build.ts';
import { buildGoProgram } from '../systems/go-program.ts';
import { BASELINE, type Cell } from './cells.ts';

const ROOT = resolve(import.meta.dirname, '../../..');
const CACHE = join(ROOT, '.cache/bench');
const DRIVERS = join(import.meta.dirname, 'drivers');

type Print = (line: string) => void;

/** How to start a driver. */
export type Launch = {
  readonly program: string;
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
};

let interpreter: Promise<string> | undefined;

/** Builds the driver of a cell, unless it is cached. */
export async function prepareDriver({ client, system }: Cell, print: Print): Promise<Launch> {
  const release = system === 'baseline' ? await buildCommit(BASELINE.commit, print) : undefined;
  const root = release === undefined ? ROOT : await sourcesOf(BASELINE.commit);
  const node = (...args: readonly string[]): Launch => ({
    program: process.execPath,
    args: [join(DRIVERS, 'node.ts'), ...args],
  });
  switch (client) {
    case 'javascript':
      if (system === 'valkey') return node('valkey');
      return node(client, release?.clientModule ?? join(ROOT, 'client/index.ts'));
    case 'redis':
      return node(client);
    case 'command':
      return node(client, release?.cli ?? resolve(await bundleProgram('atomic')));
    case 'go':
      return { program: await buildGoDriver(root, print), args: [] };
    case 'asyncio':
    case 'threads':
      return {
        program: await (interpreter ??= installPython()),
        args: [join(DRIVERS, 'driver.py'), client],
        env: {
          PYTHONPATH: join(root, 'client/python/src'),
          PYTHONPYCACHEPREFIX: join(CACHE, 'pycache'),
        },
      };
  }
}

/** Builds a copy of the driver that imports the package below `root`. */
async function buildGoDriver(root: string, print: Print): Promise<string> {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'go-driver-'));
  const [source, client] = [copy.path, join(root, 'client/go')];
  cpSync(join(DRIVERS, 'go'), source, { recursive: true });
  if (root !== ROOT) rmSync(join(source, 'draw.go'));
  await run('go', ['mod', 'edit', `-replace=atomicraft.dev/client/go=${client}`], { cwd: source });
  const program = { name: 'go-driver', source, imports: [client], folder: CACHE };
  return await buildGoProgram(program, print);
}

/** Returns an interpreter with the dependencies of the package, but not the package. */
async function installPython(): Promise<string> {
  const folder = join(CACHE, 'python');
  const python = join(folder, 'bin/python');
  await run('python3', ['-m', 'venv', '--without-pip', folder]);
  const requirements = ['-r', join(DRIVERS, 'requirements.txt')];
  await run('python3', ['-m', 'pip', '--python', python, 'install', '-q', ...requirements]);
  return python;
}
