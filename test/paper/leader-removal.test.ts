import { describe, expect, it } from '@jest/globals';
import type { RequestId } from '../../server/raft/core/event.ts';
import type { Message } from '../../server/raft/core/message.ts';
import { CoreCluster, letterOf, peer } from '../support/raft/core-cluster.ts';

function votersOf(cluster: CoreCluster, letter: string): string {
  const { configuration } = cluster.state(letter).configurations.latest();
  return [...configuration.voters].map(letterOf).sort().join('');
}

function changeVoters(cluster: CoreCluster, leader: string, letters: string): RequestId {
  const voters = new Set(letters.split('').map(peer));
  return cluster.change(leader, { target: { type: 'changeVoters', voters } });
}

function removeItself(cluster: CoreCluster, leader: string): RequestId {
  return cluster.change(leader, { target: { type: 'removeVoter', peer: peer(leader) } });
}

/** Asserts that one of `letters` becomes the leader and that all of them commit a new entry. */
function expectService(cluster: CoreCluster, letters: string): void {
  cluster.heal();
  cluster.run(8_000);
  const [leader = 'none', ...others] = cluster.leaders();
  expect(others).toEqual([]);
  expect(letters).toContain(leader);
  expect(votersOf(cluster, leader)).toBe(letters);
  cluster.propose(leader, 'still served');
  cluster.run(300);
  for (const letter of letters) expect(cluster.committed(letter)).toContain('still served');
}

describe('dissertation §4.2.2 removing the current leader', () => {
  it.each([
    ['two', 'ab', 'b'],
    ['three', 'abc', 'bc'],
    ['four', 'abcd', 'bcd'],
  ])('of %s voters: transfers leadership in one round trip', (_, before, after) => {
    const cluster = new CoreCluster(before);
    cluster.elect('a');
    const requestId = removeItself(cluster, 'a');
    cluster.settle();
    expect(cluster.results.get(requestId)).toEqual({ type: 'done', newVoters: after.split('') });
    expect(cluster.leaders()).toHaveLength(1);
    expect(after).toContain(cluster.leaders()[0]);
    expectService(cluster, after);
  });

  it.each([
    ['two', 'ab', 'b'],
    ['three', 'abc', 'bc'],
  ])('of %s voters: leads until the new majority stores the entry', (_, before, after) => {
    const cluster = new CoreCluster(before);
    cluster.elect('a');
    cluster.run(300);
    cluster.node('b').diskIsFast = false;
    const requestId = removeItself(cluster, 'a');
    cluster.settle();
    expect(cluster.leaders()).toEqual(['a']);
    expect(cluster.results.get(requestId)).toBeUndefined();
    cluster.node('b').diskIsFast = true;
    cluster.flushDisk('b');
    cluster.settle();
    expect(cluster.results.get(requestId)).toMatchObject({ type: 'done' });
    expectService(cluster, after);
  });

  it('of two voters: the remaining voter elects itself once it stores the entry', () => {
    const cluster = new CoreCluster('ab');
    cluster.elect('a');
    removeItself(cluster, 'a');
    cluster.deliver = ({ to }) => to === peer('b');
    cluster.settle();
    expect(votersOf(cluster, 'b')).toBe('b');
    cluster.isolate('a');
    cluster.run(3_000);
    expect(cluster.leaders()).toEqual(['b']);
    expectService(cluster, 'b');
  });

  it.each([
    ['two', 'ab', 'b', ''],
    ['four (one down)', 'abcd', 'bcd', 'd'],
  ])(
    'of %s voters: campaigns if it alone stores the entry, since no other node can win',
    (...row) => {
      const [, before, after, down] = row;
      const cluster = new CoreCluster(before);
      cluster.elect('a');
      cluster.run(300);
      cluster.nodes.delete(down);
      cluster.isolate('a');
      const requestId = removeItself(cluster, 'a');
      cluster.run(1_200);
      const rejection = { code: 'EPERM', outcome: 'unknown' };
      expect(cluster.results.get(requestId)).toMatchObject({ type: 'rejected', rejection });
      cluster.heal();
      cluster.run(5_000);
      const [leader = 'none'] = cluster.leaders();
      expect(after).toContain(leader);
      expect(votersOf(cluster, leader)).toBe(after);
    },
  );

  it('campaigns after a restart if only its own log holds its removal', () => {
    const cluster = new CoreCluster('ab', { joining: ['d', 'e'] });
    cluster.elect('a');
    changeVoters(cluster, 'a', 'de');
    cluster.run(1_000);
    const [leader = 'none'] = cluster.leaders();
    const survivor = leader === 'd' ? 'e' : 'd';
    expect(votersOf(cluster, leader)).toBe('de');
    cluster.isolate(leader);
    removeItself(cluster, leader);
    cluster.settle();
    expect(votersOf(cluster, leader)).toBe(survivor);
    // The commit index is not persisted, so the node cannot tell which configurations committed.
    cluster.restart(leader);
    expect(cluster.state(leader).commitIndex).toBe(0);
    expectService(cluster, survivor);
  });

  it('the group recovers if the final entry of a joint change is only on the removed leader', () => {
    const cluster = new CoreCluster('abc', { joining: ['d', 'e'] });
    cluster.elect('a');
    cluster.run(300);
    changeVoters(cluster, 'a', 'bde');
    // The joint entry commits, but the stable entry never leaves the leader.
    const isStable = (message: Message): boolean =>
      message.type === 'appendRequest' &&
      message.entries.some(
        (entry) =>
          entry.kind === 'configuration' &&
          entry.configuration.configuration.outgoing === undefined &&
          entry.configuration.configuration.voters.has(peer('d')),
      );
    cluster.deliver = (message) => !isStable(message);
    cluster.settle();
    expect(votersOf(cluster, 'a')).toBe('bde');
    expect(cluster.state('b').configurations.latest().configuration.outgoing).toBeDefined();
    cluster.restart('a');
    cluster.nodes.delete('c');
    expectService(cluster, 'bde');
  });

  it('a node that knows its removal is committed does not campaign', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    removeItself(cluster, 'a');
    cluster.run(500);
    const asked: string[] = [];
    cluster.deliver = (message) => {
      if (message.type === 'voteRequest') asked.push(letterOf(message.from));
      return true;
    };
    cluster.run(10_000);
    expect(asked).toEqual([]);
  });

  it('a removed node that wins commits its removal, transfers leadership and steps down', () => {
    const cluster = new CoreCluster('ab');
    cluster.elect('a');
    cluster.run(300);
    cluster.isolate('a');
    removeItself(cluster, 'a');
    cluster.run(1_200);
    const before = cluster.state('a').hardState.term;
    cluster.heal();
    cluster.trace.length = 0;
    cluster.run(4_000);
    const won = `a: candidate -> leader, term ${String(before + 1)}`;
    const left = `a: leader -> follower, term ${String(before + 1)}`;
    expect(cluster.trace).toEqual(expect.arrayContaining([won, left]));
    expect(cluster.leaders()).toEqual(['b']);
  });
});
