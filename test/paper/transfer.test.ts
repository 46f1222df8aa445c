import { describe, expect, it } from '@jest/globals';
import { CoreCluster, endpoints, peer } from '../support/raft/core-cluster.ts';

/** Creates a cluster with leader a, followers b and c, and learner l. */
function group(): CoreCluster {
  const cluster = new CoreCluster('abc', { joining: ['l'] });
  cluster.elect('a');
  cluster.run(300);
  cluster.change('a', { target: { type: 'addLearner', peer: peer('l') } });
  cluster.run(500);
  return cluster;
}

describe('dissertation §3.10: valid and invalid leadership transfers', () => {
  it.each([
    ['a transfer to the leader itself does nothing', 'a', 'a', undefined],
    ['a transfer to a follower succeeds', 'a', 'b', undefined],
    ['a transfer to a learner is rejected', 'a', 'l', 'EINVAL'],
    ['a transfer to a non-member is rejected', 'a', 'z', 'EINVAL'],
    ['a transfer requested on a follower is rejected', 'b', 'c', 'EPERM'],
  ])('%s', (_, by, to, code) => {
    const cluster = group();
    const requestId = cluster.transfer(by, to);
    cluster.settle();
    const expected = code === undefined ? { type: 'done' } : { rejection: { code } };
    expect(cluster.results.get(requestId)).toMatchObject(expected);
    expect(cluster.leaders()).toEqual([code === undefined ? to : 'a']);
  });

  it('leadership can be transferred repeatedly, including back to an earlier leader', () => {
    const cluster = group();
    for (const [from, to] of ['ab', 'ba', 'ac', 'cb'].map((pair) => pair.split(''))) {
      cluster.transfer(from ?? '', to);
      cluster.run(300);
      expect(cluster.leaders()).toEqual([to]);
    }
  });

  it('during a transfer, another transfer, a change and a proposal are rejected with EBUSY', () => {
    const cluster = group();
    cluster.deliver = ({ type }) => type !== 'timeoutNow';
    cluster.transfer('a', 'b');
    const rejected = [
      cluster.transfer('a', 'b'),
      cluster.transfer('a', 'c'),
      cluster.change('a', { target: { type: 'removeVoter', peer: peer('b') } }),
      cluster.propose('a', 'x'),
    ];
    for (const requestId of rejected) {
      expect(cluster.results.get(requestId)).toMatchObject({ rejection: { code: 'EBUSY' } });
    }
  });

  it('a transfer ends when another node is elected', () => {
    const cluster = group();
    cluster.deliver = ({ type }) => type !== 'timeoutNow';
    cluster.transfer('a', 'b');
    cluster.elect('c');
    cluster.run(2_000);
    expect(cluster.leaders()).toEqual(['c']);
    expect(cluster.state('a').role.type).toBe('follower');
  });

  it('a learner ignores TimeoutNow', () => {
    const cluster = group();
    const { hardState, transferSeen } = cluster.state('l');
    const order = { type: 'timeoutNow', term: hardState.term, ...endpoints('a', 'l') } as const;
    cluster.receive({ ...order, transferId: transferSeen.id });
    expect(cluster.state('l').role.type).toBe('follower');
    cluster.receive({ ...order, ...endpoints('a', 'b'), transferId: transferSeen.id });
    expect(cluster.state('b').role.type).toBe('candidate');
  });
});
