import { describe, expect, it } from '@jest/globals';
import type { PeerId } from '../../proto/model/ids.ts';
import { peer } from '../support/core-cluster.ts';
import type { Member, NodeGroup } from '../support/node-group.ts';
import { nodeGroups } from '../support/node-groups.ts';
import { SimulatedDisk } from '../support/simulated-disk.ts';

const { prepared, started } = nodeGroups();
const NOW = Promise.resolve();
const leases = { leaderLease: true, electionTimeoutMs: 1_000, clockDriftMaxMs: 500 };

const holdersIn = (nodes: NodeGroup): readonly Member[] =>
  [...nodes.members.values()].filter(({ node }) => node.isLeaderLeaseValid());

/** Lets half a second pass; never may two leases be valid. Who holds one then. */
async function holderAfterHalfASecond(nodes: NodeGroup): Promise<Member | undefined> {
  for (let waited = 0; waited < 500; waited += 10) {
    await nodes.clock.advance(10);
    expect(holdersIn(nodes).length).toBeLessThanOrEqual(1);
  }
  return holdersIn(nodes)[0];
}

describe('the leader lease', () => {
  it('leaseChangePeers: is held by one member at most while members come and go', async () => {
    const nodes = await started('a', leases);
    for (const letter of 'bcd') await nodes.start(letter, { voters: '' });
    await nodes.leader();
    for (const voters of ['ab', 'abc', 'bcd', 'cd', 'd', 'abcd']) {
      const holder = await holderAfterHalfASecond(nodes);
      if (holder === undefined) throw new Error('nobody holds the lease');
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

  it('leaderRemoveItself: a successor holds it within half a second', () =>
    expectSuccessor(({ node }) => node.removePeer(node.peer)));

  it('leaderStepDown: a successor holds it within half a second', () =>
    expectSuccessor(({ node }) => node.shutdown()));

  it('applyThreadHung: is not ready while the state machine lags behind the election', async () => {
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

  /** What the lease of `old` still answers once the others have written without it. */
  async function readAfterOthers(old: Member, nodes: NodeGroup): Promise<unknown> {
    await nodes.apply(await nodes.leader(old.letter), 'new');
    let answer: unknown = 'nothing';
    old.node.readIndex({ consistency: 'lease' }).then(
      () => {
        answer = [...old.machine.texts];
      },
      () => undefined,
    );
    await nodes.clock.advance(10);
    return answer;
  }

  /** A group whose member a leads, which was started last. */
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

  it('ends in time while a longer election timeout is rolled out, which the leader has already', async () => {
    const nodes = await ledByA({ ...leases }, 5_000);
    nodes.isolate('a');
    expect(await readAfterOthers(nodes.member('a'), nodes)).toBe('nothing');
  });

  it('ends in time while a shorter election timeout is rolled out, which the others get just then', async () => {
    const options = { ...leases, electionTimeoutMs: 5_000 };
    const nodes = await ledByA(options, 5_000);
    nodes.isolate('a');
    options.electionTimeoutMs = 1_000;
    for (const letter of 'bc') await nodes.start(letter, { disk: await nodes.kill(letter) });
    expect(await readAfterOthers(nodes.member('a'), nodes)).toBe('nothing');
  });

  it('may count on a member that restarts before its first term is on disk', async () => {
    const nodes = prepared('abc', leases);
    await nodes.start('a');
    await nodes.start('b');
    // From the moment on that the disk of c knows whose it is, no sync of a vote ends there.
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
    // It promised nothing that it could forget.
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
