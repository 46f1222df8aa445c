import { describe, expect, it } from '@jest/globals';
import { LogIndex } from '../../common/model/ids.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';

const { prepared, started } = nodeGroups();

describe('configuration changes', () => {
  it('noLeader: fails apply, addPeer and removePeer with EPERM without a majority', async () => {
    const nodes = prepared('abc');
    const lone = await nodes.start('a');
    await nodes.clock.advance(3_000);
    const attempts = [
      nodes.apply(lone, 'x'),
      nodes.during(lone.node.addPeer(peer('d'))),
      nodes.during(lone.node.removePeer(peer('b'))),
      nodes.during(lone.node.changePeers(new Set([peer('a')]))),
    ];
    for (const attempt of await Promise.allSettled(attempts)) {
      expect(attempt).toMatchObject({ status: 'rejected', reason: { code: 'EPERM' } });
    }
  });

  it('joinNode: writes nothing when adding an existing member or removing a non-member', async () => {
    const nodes = await started('abc');
    const { node } = await nodes.leader();
    await nodes.clock.advance(500);
    const before = node.status().lastIndex;
    await nodes.during(node.addPeer(peer('b')));
    await nodes.during(node.removePeer(peer('z')));
    expect(node.status().lastIndex).toBe(before);
    expect(node.listPeers()).toHaveLength(3);
  });

  it('joinNode: rejects a second change and a transfer with EBUSY during a change', async () => {
    const nodes = await started('abc');
    const { node } = await nodes.leader();
    await nodes.clock.advance(500);
    const first = node.addPeer(peer('z'));
    await expect(node.addPeer(peer('y'))).rejects.toMatchObject({ code: 'EBUSY' });
    await expect(node.transferLeadershipTo('any')).rejects.toMatchObject({ code: 'EBUSY' });
    expect(node.status().changeStage).toBe('catchingUp');
    await expect(nodes.during(first)).rejects.toMatchObject({ code: 'ECATCHUP' });
    expect(node.status().changeStage).toBe('none');
  });

  it('reject an empty set of voters with EINVAL', async () => {
    const nodes = await started('a');
    const { node } = await nodes.leader();
    await expect(node.changePeers(new Set())).rejects.toMatchObject({ code: 'EINVAL' });
    await expect(node.resetPeers(new Set())).rejects.toMatchObject({ code: 'EINVAL' });
  });

  it('reject the removal of the last voter', async () => {
    const nodes = await started('a');
    const { node } = await nodes.leader();
    await expect(node.removePeer(peer('a'))).rejects.toMatchObject({ code: 'EINVAL' });
    expect(node.listPeers()).toEqual([peer('a')]);
  });

  it('removeLeader, removingLeaderTriggersTimeoutNow: hands over at once when the leader removes itself', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'kept');
    await nodes.during(leader.node.removePeer(leader.node.peer));
    await nodes.clock.advance(300);
    expect(leader.node.isLeader()).toBe(false);
    const next = await nodes.leader(leader.letter);
    await nodes.apply(next, 'more');
    expect(next.node.listPeers()).not.toContain(leader.node.peer);
    await nodes.during(next.node.addPeer(leader.node.peer));
    await nodes.clock.advance(500);
    for (const { machine } of nodes.members.values()) {
      expect(machine.texts).toEqual(['kept', 'more']);
    }
  });

  it('add a former member again under a different leader', async () => {
    const nodes = await started('abc');
    const first = await nodes.leader();
    const [next, former] = [...nodes.members.values()].filter((one) => one !== first);
    if (next === undefined || former === undefined) throw new Error('two followers expected');
    await nodes.during(first.node.removePeer(former.node.peer));
    await nodes.during(first.node.transferLeadershipTo(next.node.peer));
    await nodes.clock.advance(1_000);
    await nodes.during(next.node.addPeer(former.node.peer));
    expect(next.node.listPeers()).toContain(former.node.peer);
    await nodes.apply(next, 'together again');
    await nodes.clock.advance(1_000);
    expect(former.machine.texts).toContain('together again');
  });

  it('preVote: prevents a partitioned, removed member from raising the term', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.clock.advance(500);
    const removed = nodes.follower(leader);
    nodes.isolate(removed.letter);
    await nodes.during(leader.node.removePeer(removed.node.peer));
    const { term } = leader.node.status();
    await nodes.clock.advance(5_000);
    nodes.heal();
    await nodes.clock.advance(5_000);
    await nodes.during(leader.node.addPeer(removed.node.peer));
    await nodes.clock.advance(500);
    expect(leader.node.status().term).toBe(term);
    expect(leader.node.isLeader()).toBe(true);
  });

  it('changePeersStepsDownInJointConsensus: lets the next leader finish a joint change', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'x');
    for (const letter of ['d', 'e']) await nodes.start(letter, { voters: '' });
    const target = new Set([leader.node.peer, peer('d'), peer('e')]);
    const change = leader.node.changePeers(target);
    const rejected = expect(change).rejects.toMatchObject({ code: 'EPERM', outcome: 'unknown' });
    // The joint entry reaches all members, but no response reaches the leader.
    let isLeaderCutOff = false;
    nodes.network.deliver = ({ message }) => {
      isLeaderCutOff ||= leader.node.status().changeStage === 'joint';
      return !(isLeaderCutOff && message.to === leader.node.peer);
    };
    await nodes.clock.advance(3_000);
    nodes.heal();
    await nodes.clock.advance(8_000);
    await rejected;
    const next = await nodes.leader();
    await nodes.clock.advance(2_000);
    const { configuration } = next.node.status().configuration;
    expect([...configuration.voters].sort()).toEqual([...target].sort());
    expect(configuration.outgoing).toBeUndefined();
  });

  it('replicate to a learner, which can be promoted or removed', async () => {
    const nodes = await started('a');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'x');
    const learner = await nodes.start('d', { voters: '' });
    await nodes.during(leader.node.addLearner(peer('d')));
    await nodes.clock.advance(500);
    expect(learner.machine.texts).toEqual(['x']);
    expect(leader.node.listPeers()).toEqual([peer('a')]);
    await nodes.during(leader.node.promoteLearner(peer('d')));
    expect(leader.node.listPeers()).toHaveLength(2);
    await nodes.during(leader.node.removePeer(peer('d')));
    await nodes.during(leader.node.addLearner(peer('d')));
    await nodes.during(leader.node.removeLearner(peer('d')));
    expect(leader.node.status().configuration.configuration.learners.size).toBe(0);
  });
});

describe('preconditions of a change', () => {
  it('reject a stale expected configuration index and change nothing', async () => {
    const nodes = await started('abc');
    const { node } = await nodes.leader();
    await nodes.clock.advance(500);
    const index = node.status().committedConfigurationIndex;
    const stale = { expectedConfigurationIndex: LogIndex(index - 1) };
    await expect(nodes.during(node.removePeer(peer('b'), stale))).rejects.toBeDefined();
    expect(node.listPeers()).toHaveLength(3);
    const current = { expectedConfigurationIndex: index };
    await nodes.during(
      node.removePeer(node.listPeers().find((one) => one !== node.peer) ?? node.peer, current),
    );
    expect(node.listPeers()).toHaveLength(2);
  });

  it('reject a stale fence', async () => {
    const nodes = await started('abc');
    const { node } = await nodes.leader();
    await nodes.clock.advance(500);
    await nodes.during(node.claimOperator({ fence: 7 }));
    await expect(nodes.during(node.removePeer(peer('z'), { fence: 6 }))).rejects.toBeDefined();
    expect(node.status().configuration.fence).toBe(7);
  });

  it('return the first result for a duplicate operation id and write nothing', async () => {
    const nodes = await started('ab');
    await nodes.start('d', { voters: '' });
    const { node } = await nodes.leader();
    await nodes.clock.advance(500);
    const first = await nodes.during(node.addPeer(peer('d'), { operationId: 'grow-1' }));
    const written = node.status().lastIndex;
    const retried = await nodes.during(node.addPeer(peer('d'), { operationId: 'grow-1' }));
    expect(retried).toEqual(first);
    expect(node.status().lastIndex).toBe(written);
  });
});

describe('resetPeers', () => {
  it('setPeer1: sets the first members of an unconfigured node', async () => {
    const nodes = prepared('');
    const { node } = await nodes.start('a');
    await nodes.clock.advance(2_000);
    expect(node.isLeader()).toBe(false);
    await nodes.during(node.resetPeers(new Set([peer('a')])));
    const leader = await nodes.leader();
    await nodes.apply(leader, 'x');
    expect(leader.machine.texts).toEqual(['x']);
  });

  it('keeps the lineage of an empty disk that has just joined the same group', async () => {
    const nodes = prepared('');
    for (const letter of 'abc') await nodes.start(letter);
    // Member c learns the lineage before it receives any entry.
    nodes.network.deliver = ({ message: { type, to } }) =>
      to !== peer('c') || type !== 'appendRequest';
    const voters = new Set(['a', 'b', 'c'].map(peer));
    for (const letter of 'ab') await nodes.during(nodes.member(letter).node.resetPeers(voters));
    const leader = await nodes.leader();
    await nodes.clock.advance(500);
    const { node, machine } = nodes.member('c');
    const { lineage } = leader.node.status().identity;
    expect(node.status().identity.lineage).toBe(lineage);
    await nodes.during(node.resetPeers(voters));
    expect(node.status().identity.lineage).toBe(lineage);
    nodes.heal();
    await nodes.apply(leader, 'x');
    await nodes.clock.advance(500);
    expect(machine.texts).toEqual(['x']);
  });

  it('setPeer2: does nothing for the same members, and fails with EBUSY during a change', async () => {
    const nodes = await started('abc');
    const { node } = await nodes.leader();
    await nodes.clock.advance(500);
    const { term, identity } = node.status();
    await nodes.during(node.resetPeers(new Set(['a', 'b', 'c'].map(peer))));
    expect(node.status()).toMatchObject({ term, identity: { lineage: identity.lineage } });
    const change = node.addPeer(peer('z'));
    const reset = node.resetPeers(new Set([peer('a')]));
    await expect(nodes.during(reset)).rejects.toMatchObject({ code: 'EBUSY' });
    expect(node.status().identity.lineage).toBe(identity.lineage);
    await expect(nodes.during(change)).rejects.toMatchObject({ code: 'ECATCHUP' });
  });

  it('keeps the longest log of three survivors if its holder is reset first', async () => {
    const nodes = await started('abcdefg');
    await nodes.apply(await nodes.leader(), 'kept');
    await nodes.clock.advance(500);
    nodes.isolate('ab');
    await nodes.apply(await nodes.leader('ab'), 'acknowledged');
    await nodes.clock.advance(500);
    for (const letter of 'defg') await nodes.member(letter).node.shutdown();
    await nodes.clock.advance(5_000);
    nodes.heal();
    const voters = new Set(['a', 'b', 'c'].map(peer));
    for (const letter of 'cab') {
      await nodes.during(nodes.member(letter).node.resetPeers(voters));
      await nodes.clock.advance(5_000);
    }
    for (const letter of 'abc') {
      expect(nodes.member(letter).machine.texts).toEqual(['kept', 'acknowledged']);
    }
  });

  it('gives two survivors the same lineage, so that they form a group', async () => {
    const nodes = await started('abcde');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'kept');
    await nodes.clock.advance(500);
    const survivors = [...nodes.members.values()].filter((member) => member !== leader).slice(0, 2);
    for (const member of [...nodes.members.values()]) {
      if (survivors.includes(member)) continue;
      await member.node.shutdown();
      nodes.members.delete(member.letter);
    }
    const voters = new Set(survivors.map(({ node }) => node.peer));
    for (const { node } of survivors) await nodes.during(node.resetPeers(voters));
    const next = await nodes.leader();
    await nodes.apply(next, 'more');
    await nodes.clock.advance(500);
    for (const { machine } of survivors) expect(machine.texts).toEqual(['kept', 'more']);
  });

  it('jumps to a term that the old lineage cannot reach', async () => {
    const nodes = await started('abcde');
    const { node } = await nodes.leader();
    const { term } = node.status();
    await nodes.during(node.resetPeers(new Set([peer('a'), peer('b')])));
    const next = node.status().term;
    expect(next).toBeGreaterThan(term + 100_000);
    await nodes.during(node.resetPeers(new Set([peer('a')])));
    expect(node.status().term).toBeGreaterThan(next + 100_000);
  });

  it('survives a restart of all survivors before the first election', async () => {
    const nodes = await started('abcde');
    const leader = await nodes.leader();
    await nodes.apply(leader, 'kept');
    await nodes.clock.advance(500);
    for (const { node, letter } of [...nodes.members.values()]) {
      if ('ab'.includes(letter)) continue;
      await node.shutdown();
      nodes.members.delete(letter);
    }
    const voters = new Set(['a', 'b'].map(peer));
    for (const letter of 'ab') {
      await nodes.member(letter).node.resetPeers(voters);
      await nodes.restart(letter);
    }
    const next = await nodes.leader();
    await nodes.apply(next, 'more');
    await nodes.clock.advance(500);
    expect(next.node.listPeers()).toEqual([...voters]);
    for (const { machine } of nodes.members.values()) {
      expect(machine.texts).toEqual(['kept', 'more']);
    }
  });
});
