import { expect, it } from '@jest/globals';
import { encodeRows } from '../../../../proto/counters/row-writer.ts';
import { decodeCommand } from '../../../../server/atomic/state/command.ts';
import { leaderRouter } from '../../../support/counters/leader-sender.ts';
import { ServiceRig } from '../../../support/counters/service-rig.ts';
import { settled } from '../../../support/manual-clock.ts';

const ADD = { type: 'add', key: 'k', delta: 1n } as const;

/** A leader with the keyspaces `a` and `b`, whose entries commit only when the test releases them. */
async function start() {
  const rig = await ServiceRig.configured();
  const { core, clock, node } = rig;
  const router = leaderRouter({ clock, pacer: core.pacer }, (keyspace) => ({
    write: core.write.bind(core, keyspace),
    registerSession: core.registerSession.bind(core, keyspace),
  }));
  const add = async (keyspace: string, calls: number): Promise<void> => {
    for (let left = calls; left > 0; left--) {
      void rig.call((call) =>
        router.senderOf(keyspace).enqueue({ ...call, path: 'write', rows: encodeRows([ADD]) }),
      );
    }
    await settled();
  };
  await add('a', 1);
  await add('b', 1);
  await clock.advance(50);
  node.held = true;
  const first = node.proposed.length;
  /** Returns the sizes of each entry's batches. */
  const entries = (): number[][] =>
    node.proposed.slice(first).flatMap(({ data }) => {
      const command = decodeCommand(data);
      return command.type === 'writes' ? [command.batches.map(({ rows }) => rows.count)] : [];
    });
  return { rig, add, entries };
}

it("waits only once for a slow entry in the leader's lanes", async () => {
  const { rig, add, entries } = await start();
  await add('a', 10);
  await add('a', 1);
  await rig.clock.advance(10, 1);
  expect(entries()).toEqual([[10], [1]]);
});

it('proposes one entry when the callers of all lanes and the direct ones have returned', async () => {
  const { rig, add, entries } = await start();
  void rig.write([ADD]);
  await Promise.all([add('a', 5), add('b', 4)]);
  rig.node.release();
  await settled();
  await add('a', 3);
  await add('b', 4);
  await add('a', 2);
  expect(entries()).toEqual([[1, 5, 4]]);
  await rig.write([ADD]);
  expect(entries()).toEqual([
    [1, 5, 4],
    [1, 5, 4],
  ]);
});
