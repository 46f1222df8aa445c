// Runs the cluster tests: starts the test cluster (unless KUBECONFIG names a cluster), runs Jest
// once or --repeat times, and stops the cluster (unless KEEP_CLUSTER is set). Other arguments are
// passed to Jest.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { startTestCluster, stopTestCluster } from '../../scripts/local-kubernetes/test-cluster.ts';
import { PROXY_VARIABLE, startApiProxy } from './support/api-reads.ts';

const NODES = 3;
const PROJECT = resolve(import.meta.dirname, '../..');
const JEST = join(PROJECT, 'node_modules/jest/bin/jest.js');

const print = (line: string): void => {
  process.stderr.write(`${line}\n`);
};

function takeRepeats(args: string[]): number {
  const at = args.indexOf('--repeat');
  if (at < 0) return 1;
  const [, count = ''] = args.splice(at, 2);
  if (/^[1-9]\d?$/.test(count)) return Number(count);
  throw new Error(`--repeat: expected a number from 1 to 99, got "${count}"`);
}

async function runJest(args: readonly string[]): Promise<number> {
  using proxy = await startApiProxy();
  const child = spawn(
    process.execPath,
    [JEST, '--selectProjects=cluster', '--config=jest.system.config.mjs', ...args],
    {
      stdio: 'inherit',
      cwd: PROJECT,
      env: { ...process.env, [PROXY_VARIABLE]: proxy.socket },
    },
  );
  const [code] = (await once(child, 'close')) as [number | null];
  return code ?? 1;
}

async function main(args: string[]): Promise<number> {
  const repeats = takeRepeats(args);
  const usesTestCluster = process.env['KUBECONFIG'] === undefined;
  if (usesTestCluster) {
    await stopTestCluster();
    await startTestCluster(NODES, print);
  }
  try {
    for (let round = 1; round <= repeats; round++) {
      if (repeats > 1) print(`round ${String(round)} of ${String(repeats)}`);
      const code = await runJest(args);
      if (code !== 0) return code;
    }
    return 0;
  } finally {
    if (usesTestCluster && process.env['KEEP_CLUSTER'] === undefined) await stopTestCluster();
  }
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  print(`test:cluster: ${error instanceof Error ? error.message : String(error)}`);
  process.exitCode = 1;
}
