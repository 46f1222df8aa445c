import { describe, expect, it } from '@jest/globals';
import { configurationText } from '../../server/raft/core/index.ts';
import type { MembershipChange } from '../../server/raft/core/index.ts';
import { CoreCluster, letterOf, peer, saveSnapshot } from '../support/core-cluster.ts';

/** a leads alone or with b; l has just become a learner. */
function withLearner(voters: string): CoreCluster {
  const cluster = new CoreCluster(voters, { joining: ['l'] });
  cluster.elect('a');
  cluster.run(300);
  change(cluster, { type: 'addLearner', peer: peer('l') });
  return cluster;
}

function change(cluster: CoreCluster, target: MembershipChange['target']): void {
  const requestId = cluster.change('a', { target });
  cluster.run(500);
  expect(cluster.results.get(requestId)).toMatchObject({ type: 'done' });
}

const inForce = (cluster: CoreCluster, letter: string): string =>
  configurationText(cluster.state(letter).configurations.latest().configuration);

describe('dissertation §4.2.1: a learner', () => {
  it('never campaigns; once it is promoted it does, and can lead', () => {
    const cluster = withLearner('ab');
    cluster.isolate('l');
    cluster.run(10_000);
    expect(cluster.state('l')).toMatchObject({
      role: { type: 'follower' },
      hardState: { term: 2 },
    });
    cluster.heal();
    cluster.run(300);
    change(cluster, { type: 'promoteLearner', peer: peer('l') });
    cluster.elect('l');
    expect(cluster.state('l').hardState.term).toBe(3);
  });

  it('confirms no read', () => {
    const cluster = withLearner('ab');
    cluster.deliver = ({ from }) => from !== peer('b');
    const requestId = cluster.read('a');
    cluster.run(300);
    expect(cluster.results.get(requestId)).toBeUndefined();
  });

  it('that is removed gets nothing more', () => {
    const cluster = withLearner('a');
    change(cluster, { type: 'removeLearner', peer: peer('l') });
    cluster.propose('a', 'x');
    cluster.run(300);
    expect(cluster.committed('a')).toEqual(['x']);
    expect(cluster.committed('l')).toEqual([]);
  });
});

describe('§7: a snapshot brings the configuration that was in force at its end', () => {
  /** A snapshot of everything, and no entry before the last one. */
  const compact = (cluster: CoreCluster): void => {
    cluster.propose('a', 'x');
    cluster.run(100);
    saveSnapshot(cluster, 'a');
  };

  it.each<[string, string, MembershipChange['target'] | undefined]>([
    ['to a voter: with a learner', 'c', undefined],
    ['to the learner itself', 'l', undefined],
    ['to a learner: as the voter it has become', 'l', { type: 'promoteLearner', peer: peer('l') }],
    ['to a voter: without one that left', 'c', { type: 'removeVoter', peer: peer('d') }],
  ])('%s', (_, letter, missed) => {
    const cluster = withLearner('abcd');
    cluster.isolate(letter);
    if (missed !== undefined) change(cluster, missed);
    compact(cluster);
    compact(cluster);
    cluster.heal();
    cluster.run(3_000);
    expect(cluster.state(letter).snapshot).toEqual(cluster.state('a').snapshot);
    expect(inForce(cluster, letter)).toBe(inForce(cluster, 'a'));
  });

  it('a joint one, of which both halves decide', () => {
    const cluster = new CoreCluster('abc', { joining: ['d'] });
    cluster.elect('a');
    cluster.run(300);
    const isJoint = (): boolean =>
      cluster.state('a').configurations.latest().configuration.outgoing !== undefined;
    const seen = { joint: false };
    // c is cut off; once the joint entry is committed, so is d: the last one gets nowhere.
    cluster.deliver = ({ from, to }) => {
      seen.joint ||= isJoint();
      const cut = seen.joint && !isJoint() ? 'cd' : 'c';
      return ![from, to].some((id) => cut.includes(letterOf(id)));
    };
    compact(cluster);
    const voters = new Set(['a', 'c', 'd'].map(peer));
    cluster.change('a', { target: { type: 'changeVoters', voters } });
    cluster.run(300);
    saveSnapshot(cluster, 'a');
    cluster.heal();
    cluster.run(1_500);
    const { configuration } = cluster.state('c').snapshot?.configuration ?? {};
    expect(configuration?.outgoing).toEqual(new Set(['a', 'b', 'c'].map(peer)));
    expect(inForce(cluster, 'c')).toBe(inForce(cluster, 'a'));
  });
});
