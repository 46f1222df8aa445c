// Each client sends the same commands, in the form that docs/guides/redis.md gives for it. The key
// `budget` is written with the client's own method, so the reservation shows whether both use one key.
//
//   INCRBY budget 90, whose reply is not reported
//   ATOMIC.RESERVE job 60000 RELEASE budget 50 100
//   CL.THROTTLE rate 9 100 3600
//   ATOMIC.LOCK report ada 60000
//   ATOMIC.LOCK report bob 60000
//   ATOMIC.UNLOCK ada
import { expect } from '@jest/globals';
import { connect } from '../../../client/index.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { run, type Command } from '../programs.ts';

/** Sends the commands to a port, and returns their replies. */
type Send = (port: number) => Promise<unknown>;

/** Checks the replies of a new server, and that the keys have `prefix`. */
export async function expectReplies(send: Send, prefix = ''): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const cluster = new ClusterProcess({ size: 1, resp: true });
  stack.defer(() => cluster.stop());
  await cluster.start();
  await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
  await client.add('started', 1n);
  const replies = await send(cluster.server(0).respPort);
  const fence = Number(await client.get('fence:atomic.lock'));
  expect(replies).toEqual([[0, 90], [0, 10, 9, -1, 36], fence, null, 1]);
  expect(await client.describe(`${prefix}rate`)).toMatchObject({ kind: 'rate' });
}

/** The program takes the port as its last argument, and prints the replies as a JSON array. */
export function sentBy([program, ...args]: Command): Send {
  return async (port): Promise<unknown> =>
    JSON.parse((await run(program, [...args, String(port)])).stdout);
}
