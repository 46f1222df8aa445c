import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { settled } from '../../../support/manual-clock.ts';
import { NodeGroup, type Member } from '../../../support/raft/node-group.ts';

describe('a follower that learns of a commit while it syncs the next entry', () => {
  let group: NodeGroup;
  let follower: Member;
  let syncs: (() => void)[];

  beforeEach(async () => {
    group = new NodeGroup('abc');
    await group.startAll();
    const leader = await group.leader();
    follower = group.follower(leader);
    await group.clock.advance(1_000);
    await leader.node.apply({ data: Buffer.from('x') });
    await settled();
    syncs = [...group.members.values()].map((member) => group.holdSyncs(member));
    leader.node.apply({ data: Buffer.from('y') }).catch(() => undefined);
    await settled();
  });

  afterEach(async () => {
    for (const finish of syncs) finish();
    await group.shutdown();
  });

  it('applies it after the sync, so that its acknowledgement is not delayed', async () => {
    expect(follower.machine.texts).toEqual([]);
    for (const finish of syncs) finish();
    await settled();
    expect(follower.machine.texts).toEqual(['x']);
  });

  it('applies it at the next tick if the sync is slow', async () => {
    await group.clock.advance(200);
    expect(follower.machine.texts).toEqual(['x']);
  });

  it('applies it at once for a read', async () => {
    const read = follower.node.readIndex({ consistency: 'member' });
    await settled();
    expect(follower.machine.texts).toEqual(['x']);
    await read;
  });
});
