import { describe, expect, it } from '@jest/globals';
import { logContinuity } from '../../../../../server/raft/core/log-continuity.ts';
import { CoreCluster, letterOf } from '../../../../support/raft/core-cluster.ts';

describe('the continuity of a log', () => {
  it('lists at the leader only the followers that have the first entry of its term', () => {
    const cluster = new CoreCluster('abc');
    cluster.deliver = ({ type, to }) => type !== 'appendRequest' || letterOf(to) !== 'c';
    cluster.elect('a');
    const matched = () => logContinuity(cluster.state('a')).election?.matched.map(letterOf);
    expect(matched()).toEqual(['b']);
    cluster.deliver = () => true;
    cluster.run(2_000);
    expect(matched()).toEqual(['b', 'c']);
  });

  it('has no election and no break at a follower that has kept its entries', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.propose('a', 'x');
    cluster.run(200);
    const { term, leader, lastIndex } = logContinuity(cluster.state('a'));
    expect(logContinuity(cluster.state('b'))).toEqual({
      term,
      leader,
      lastIndex,
      commitIndex: lastIndex,
      breaks: 0,
      votersChangedIn: 0,
      election: undefined,
    });
  });
});
