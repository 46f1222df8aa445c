import { describe, expect, it } from '@jest/globals';
import { lockOperations } from '../../../../../../common/counters/locks.ts';
import { DEFAULT_KEYSPACE, FENCE_KEY } from '../../../../../../common/model/keyspace.ts';
import { decodeCommand } from '../../../../../../server/atomic/state/command.ts';
import { RaftError } from '../../../../../../server/raft/index.ts';
import { ServiceRig } from '../../../../../support/counters/service-rig.ts';

const EPOCH_MS = Date.UTC(2026, 0, 1);

/** Returns a leader whose floor is 1,000. */
async function leader() {
  const wall = { timeMs: EPOCH_MS + 10 };
  const rig = await ServiceRig.configured({ wallTimeMs: () => wall.timeMs });
  const settle = async <Result>(call: Promise<Result>): Promise<Result> => {
    await rig.clock.advance(50, 5);
    return call;
  };
  const lock = async (token: string) => {
    const request = { name: token, token, ttlMs: 60_000, permits: 1, database: 0 };
    const result = await rig.write(lockOperations(request));
    return 'reason' in result ? result.outcome : result[0]?.value;
  };
  return { rig, wall, settle, lock };
}

describe('the floor of the fencing numbers', () => {
  it('applies once in a term', async () => {
    const { wall, settle, lock } = await leader();
    expect(await settle(Promise.all([lock('a'), lock('b')]))).toEqual([1_001n, 1_002n]);
    wall.timeMs += 10;
    expect(await settle(lock('c'))).toBe(1_003n);
  });

  it('leaves a higher counter alone', async () => {
    const { rig, settle, lock } = await leader();
    await settle(rig.write([{ type: 'add', key: FENCE_KEY, delta: 5_000n }]));
    expect(await settle(lock('a'))).toBe(5_001n);
  });

  it('fails a grant whose raise fails, and raises for the next one', async () => {
    const { rig, settle, lock } = await leader();
    await settle(rig.write([{ type: 'add', key: 'opened', delta: 1n }]));
    const apply = rig.node.apply.bind(rig.node);
    rig.node.apply = (task) => {
      if (decodeCommand(task.data).type !== 'writes') return apply(task);
      rig.node.apply = apply;
      return Promise.reject(new RaftError('EBUSY', 'too many entries'));
    };
    expect(await settle(lock('a'))).toBe('notProposed');
    expect(await settle(lock('a'))).toBe(1_001n);
  });

  it('applies again to a grant that waits while its keyspace is deleted', async () => {
    const { rig, wall, settle, lock } = await leader();
    await settle(lock('a'));
    wall.timeMs += 10;
    const [fence] = await settle(
      Promise.all([lock('b'), rig.core.deleteKeyspace(DEFAULT_KEYSPACE)]),
    );
    expect(fence).toBe(2_001n);
  });

  it('applies again if the keyspace is deleted behind the raise', async () => {
    const { rig, settle, lock } = await leader();
    await settle(rig.write([{ type: 'add', key: 'opened', delta: 1n }]));
    rig.node.held = true;
    const granted = lock('a');
    await rig.clock.advance(50, 5);
    const deleted = rig.core.deleteKeyspace(DEFAULT_KEYSPACE);
    await rig.clock.advance(50, 5);
    rig.node.held = false;
    rig.node.release();
    expect(await settle(Promise.all([granted, deleted]))).toEqual([1_001n, true]);
  });
});
