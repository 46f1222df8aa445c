import { describe, expect, it } from '@jest/globals';
import { configurationText } from '../../server/raft/core/index.ts';
import type { MembershipChange } from '../../server/raft/core/index.ts';
import { CoreCluster, letterOf, peer, saveSnapshot } from '../support/raft/core-cluster.ts';

/** Creates a cluster of `voters`, led by a, with the learner l. */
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

const activeConfiguration = (cluster: CoreCluster, letter: string): string =>
  configurationText(cluster.state(letter).configurations.latest().configuration);

describe('dissertation §4.2.1: a learner', () => {
  it('does not campaign until it is promoted, and can then lead', () => {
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

  it('does not count towards confirming a read', () => {
    const cluster = withLearner('ab');
    cluster.deliver = ({ from }) => from !== peer('b');
    const requestId = cluster.read('a');
    cluster.run(300);
    expect(cluster.results.get(requestId)).toBeUndefined();
  });

  it('receives no entries after it is removed', () => {
    const cluster = withLearner('a');
    change(cluster, { type: 'removeLearner', peer: peer('l') });
    cluster.propose('a', 'x');
    cluster.run(300);
    expect(cluster.committed('a')).toEqual(['x']);
    expect(cluster.committed('l')).toEqual([]);
  });
});

describe('§7: a snapshot carries the configuration that was active at its last entry', () => {
  /** Appends an entry and saves a snapshot. Calling it twice compacts the log. */
  const compact = (cluster: CoreCluster): void => {
    cluster.propose('a', 'x');
    cluster.run(100);
    saveSnapshot(cluster, 'a');
  };

  it.each<[string, string, MembershipChange['target'] | undefined]>([
    ['a voter learns of a learner', 'c', undefined],
    ['a learner learns of itself', 'l', undefined],
    ['a learner learns of its promotion', 'l', { type: 'promoteLearner', peer: peer('l') }],
    [
      'a voter learns that another voter was removed',
      'c',
      { type: 'removeVoter', peer: peer('d') },
    ],
  ])('%s', (_, letter, missed) => {
    const cluster = withLearner('abcd');
    cluster.isolate(letter);
    if (missed !== undefined) change(cluster, missed);
    compact(cluster);
    compact(cluster);
    cluster.heal();
    cluster.run(3_000);
    expect(cluster.state(letter).snapshot).toEqual(cluster.state('a').snapshot);
    expect(activeConfiguration(cluster, letter)).toBe(activeConfiguration(cluster, 'a'));
  });

  it('a joint configuration keeps both halves', () => {
    const cluster = new CoreCluster('abc', { joining: ['d'] });
    cluster.elect('a');
    cluster.run(300);
    const isJoint = (): boolean =>
      cluster.state('a').configurations.latest().configuration.outgoing !== undefined;
    const seen = { joint: false };
    // c is partitioned. Once the joint entry commits, so is d, and the stable entry cannot commit.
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
    expect(activeConfiguration(cluster, 'c')).toBe(activeConfiguration(cluster, 'a'));
  });
});
