// The servers and the program of the tests of `atomic copy`.
import { expect } from '@jest/globals';
import { leasePorts } from '../network/port-lease.ts';
import { ClusterProcess, runProgram } from '../processes/cluster-process.ts';
import { RawClient } from './raw-client.ts';
import type { Reference } from './reference-programs.ts';
import { ReferenceServer } from './reference-server.ts';
import { isRetryable } from './retried-calls.ts';

export type Side = {
  readonly port: number;
  readonly url: string;
  /** Sends inline commands on a new connection, and returns the last reply without its framing. */
  readonly call: (...commands: readonly string[]) => Promise<string>;
};

export function sideAt(port: number): Side {
  const call = async (...commands: readonly string[]): Promise<string> => {
    using client = await RawClient.connect(port);
    let replies: string[];
    do {
      client.write(commands.map((command) => `${command}\r\n`).join(''));
      replies = await client.replies(commands.length);
    } while (replies.some(isRetryable));
    expect(replies.filter((reply) => /^-(?!MOVED)/.test(reply))).toEqual([]);
    const lines = (replies.at(-1) ?? '').replaceAll('$-1', 'nil').split('\r\n');
    return lines
      .filter((line) => /^[^*$]/.test(line))
      .map((line) => line.replace(/^[:+]/, ''))
      .join(' ');
  };
  return { port, url: `redis://127.0.0.1:${port}`, call };
}

export async function startRedis(
  resources: AsyncDisposableStack,
  flags: readonly string[] = [],
  reference: Reference = 'valkey',
): Promise<Side> {
  const port = resources.use(leasePorts()).at(0);
  const debug = ['--enable-debug-command', 'yes'];
  resources.use(await ReferenceServer.start(reference, port, [...debug, ...flags]));
  return sideAt(port);
}

export async function startGroup(
  resources: AsyncDisposableStack,
  flags: readonly string[] = [],
  size = 1,
): Promise<Side & { readonly cluster: ClusterProcess }> {
  const cluster = new ClusterProcess({ size, resp: true, flags });
  resources.defer(() => cluster.stop());
  await cluster.start();
  return { ...sideAt(cluster.server(0).respPort), cluster };
}

/** Far too little for the names of a million keys. */
const HEAP_LIMIT = '--max-old-space-size=64';

/** Runs `atomic copy`, checks its exit code, and returns all its output. */
export async function copy(
  code: number,
  from: string,
  to: string,
  ...flags: readonly string[]
): Promise<string> {
  const args = ['copy', `--from=${from}`, `--to=${to}`, ...flags];
  const end = await runProgram('server/cli/main.ts', args, [HEAP_LIMIT]);
  const output = end.stdout + end.stderr;
  expect(`exit ${String(end.code)}\n${output}`).toMatch(new RegExp(`^exit ${code}\n`));
  return output;
}
