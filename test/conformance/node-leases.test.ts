import { describe, expect, it } from '@jest/globals';
import type { PeerId } from '../../common/model/ids.ts';
import { peer } from '../support/raft/core-cluster.ts';
import type { Member, NodeGroup } from '../support/raft/node-group.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const { prepared, started } = nodeGroups();
const NOW = Promise.resolve();
const leases = { leaderLease: true, electionTimeoutMs: 1_000, clockDriftMaxMs: 500 };

const holdersIn = (nodes: NodeGroup): readonly Member[] =>
  [...nodes.members.values()].filter(({ node }) => node.isLeaderLeaseValid());

/** Advances half a second, checking that at most one lease is valid, and returns its holder. */
async function holderAfterHalfASecond(nodes: NodeGroup): Promise<Member | undefined> {
  for (let waited = 0; waited < 500; waited += 10) {
    await nodes.clock.advance(10);
    expect(holdersIn(nodes).length).toBeLessThanOrEqual(1);
  }
  return holdersIn(nodes)[0];
}

describe('the leader lease', () => {
  it('leaseChangePeers: has at most one holder during membership changes', async () => {
    const nodes = await started('a', leases);
    for (const letter of 'bcd') await nodes.start(letter, { voters: '' });
    await nodes.leader();
    for (const voters of ['ab', 'abc', 'bcd', 'cd', 'd', 'abcd']) {
      const holder = await holderAfterHalfASecond(nodes);
      if (holder === undefined) throw new Error('no member holds the lease');
      await nodes.during(holder.node.changePeers(new Set(voters.split('').map(peer))));
      expect((await holderAfterHalfASecond(nodes))?.letter).toMatch(new RegExp(`[${voters}]`));
    }
  });

  const expectSuccessor = async (leave: (leader: Member) => Promise<unknown>): Promise<void> => {
    const nodes = await started('abc', leases);
    const leader = await nodes.leader();
    expect((await holderAfterHalfASecond(nodes))?.letter).toBe(leader.letter);
    await nodes.during(leave(leader));
    const successor = await holderAfterHalfASecond(nodes);
    expect(successor?.letter).toMatch(/^[abc]$/);
    expect(successor?.letter).not.toBe(leader.letter);
  };

  it('leaderRemoveItself: passes to a successor within half a second', () =>
    expectSuccessor(({ node }) => node.removePeer(node.peer)));

  it('leaderStepDown: passes to a successor within half a second', () =>
    expectSuccessor(({ node }) => node.shutdown()));

  it('applyThreadHung: is not ready until the state machine has caught up', async () => {
    const nodes = await started('abc', leases);
    const leader = await nodes.leader();
    await nodes.clock.advance(300);
    const target = nodes.follower(leader);
    nodes.isolate(target.letter);
    for (const text of ['x', 'y']) {
      await nodes.apply(leader, text);
      await nodes.during(leader.node.snapshot());
    }
    const load = target.machine.onSnapshotLoad.bind(target.machine);
    const gate = Promise.withResolvers<undefined>();
    Object.assign(target.machine, {
      onSnapshotLoad: (reader: Parameters<typeof load>[0]) => gate.promise.then(() => load(reader)),
    });
    nodes.heal();
    await nodes.clock.advance(500);
    await nodes.during(leader.node.transferLeadershipTo(target.node.peer));
    await nodes.clock.advance(300);
    expect(target.node.leaderLeaseStatus().state).toBe('notReady');
    gate.resolve(undefined);
    await nodes.clock.advance(300);
    expect(target.node.leaderLeaseStatus().state).toBe('valid');
    expect(target.machine.texts).toEqual(['x', 'y']);
  });

  /** Writes through a new leader, then returns the result of a lease read on `old`. */
  async function readAfterOthers(old: Member, nodes: NodeGroup): Promise<unknown> {
    await nodes.apply(await nodes.leader(old.letter), 'new');
    let result: unknown = 'nothing';
    old.node.readIndex({ consistency: 'lease' }).then(
      () => {
        result = [...old.machine.texts];
      },
      () => undefined,
    );
    await nodes.clock.advance(10);
    return result;
  }

  /** Starts a group led by a, whose election timeout is `last` ms instead of the group's. */
  async function ledByA(options: { electionTimeoutMs: number }, last: number): Promise<NodeGroup> {
    const nodes = prepared('abc', options);
    await nodes.start('b');
    await nodes.start('c');
    options.electionTimeoutMs = last;
    await nodes.start('a');
    const first = await nodes.leader();
    if (first.letter !== 'a') await nodes.during(first.node.transferLeadershipTo(peer('a')));
    await nodes.clock.advance(1_000);
    const leader = nodes.member('a');
    expect(leader.node.isLeader()).toBe(true);
    await nodes.apply(leader, 'old');
    await nodes.clock.advance(600);
    expect(leader.node.isLeaderLeaseValid()).toBe(true);
    return nodes;
  }

  it('expires in time when only the leader has a longer election timeout', async () => {
    const nodes = await ledByA({ ...leases }, 5_000);
    nodes.isolate('a');
    expect(await readAfterOthers(nodes.member('a'), nodes)).toBe('nothing');
  });

  it('expires in time when the followers restart with a shorter election timeout', async () => {
    const options = { ...leases, electionTimeoutMs: 5_000 };
    const nodes = await ledByA(options, 5_000);
    nodes.isolate('a');
    options.electionTimeoutMs = 1_000;
    for (const letter of 'bc') await nodes.start(letter, { disk: await nodes.kill(letter) });
    expect(await readAfterOthers(nodes.member('a'), nodes)).toBe('nothing');
  });

  it('does not rely on a member whose first term is not yet durable', async () => {
    const nodes = prepared('abc', leases);
    await nodes.start('a');
    await nodes.start('b');
    // Once c has stored its identity, every sync of its vote hangs.
    const disk = new SimulatedDisk();
    await nodes.start('c', { disk });
    disk.delay = ({ type, path }) =>
      type === 'sync' && path.includes('raft_meta') ? new Promise(() => undefined) : NOW;
    const leader = await nodes.leader();
    expect(leader.letter).not.toBe('c');
    const other = leader.letter === 'a' ? 'b' : 'a';
    await nodes.apply(leader, 'old');
    const isCut = (one: PeerId, two: PeerId): boolean => one !== peer('c') && two !== peer('c');
    nodes.network.deliver = ({ message: { from, to } }) => !isCut(from, to);
    await nodes.clock.advance(5_000);
    // Member c has not acknowledged anything that a crash could make it forget.
    expect(holdersIn(nodes)).toEqual([]);
    await nodes.kill('c');
    disk.delay = undefined;
    nodes.heal();
    await nodes.start('c', { disk });
    await nodes.clock.advance(3_000);
    expect(holdersIn(nodes)).toHaveLength(1);
    expect(nodes.member(other).machine.texts).toEqual(['old']);
  });
});
