import { describe, expect, it } from '@jest/globals';
import { Term } from '../../../../proto/model/ids.ts';
import { CoreCluster, diskOf, letterOf, peer } from '../../../support/core-cluster.ts';

function led(): CoreCluster {
  const cluster = new CoreCluster('abc');
  cluster.elect('a');
  cluster.run(200);
  return cluster;
}

describe('a read at a member that does not lead', () => {
  it('must see what was committed when it came, and costs the leader a round', () => {
    const cluster = led();
    cluster.propose('a', 'x');
    cluster.settle();
    const { commitIndex } = cluster.state('a');
    const { round } = cluster.leaderOf('a');
    const requestId = cluster.read('b', 'member');
    cluster.settle();
    expect(cluster.results.get(requestId)).toEqual({ type: 'read', index: commitIndex });
    expect(cluster.leaderOf('a').round).toBe(round + 1);
  });

  it('is not answered by a leader whom no quorum confirms', () => {
    const cluster = led();
    cluster.deliver = ({ type }) => type !== 'heartbeatResponse';
    const requestId = cluster.read('b', 'member');
    cluster.run(100);
    expect(cluster.results.get(requestId)).toBeUndefined();
  });

  it.each(['readIndexRequest', 'readIndexResponse'] as const)(
    'is asked for again when its %s is lost',
    (lost) => {
      const cluster = led();
      cluster.deliver = ({ type }) => type !== lost;
      const requestId = cluster.read('b', 'member');
      cluster.run(100);
      expect(cluster.results.get(requestId)).toBeUndefined();
      cluster.deliver = () => true;
      cluster.run(300);
      expect(cluster.results.get(requestId)).toMatchObject({ type: 'read' });
    },
  );

  it('takes no answer that was meant for the process before it', () => {
    const cluster = led();
    const requestId = cluster.read('b', 'member');
    const [question] = cluster.messages;
    if (question?.type !== 'readIndexRequest') throw new Error('the leader was not asked');
    const { from, fromIncarnation, to, toIncarnation } = question;
    cluster.messages.length = 0;
    const ends = { from: to, to: from, toIncarnation: fromIncarnation };
    cluster.receive({
      ...question,
      ...ends,
      type: 'readIndexResponse',
      fromIncarnation: toIncarnation ?? fromIncarnation,
      epoch: question.epoch + 1,
      index: cluster.state('a').commitIndex,
    });
    expect(cluster.results.get(requestId)).toBeUndefined();
  });

  it('waits until the member knows its index to be committed', () => {
    const cluster = led();
    cluster.deliver = ({ type, to }) => letterOf(to) !== 'b' || !/^(append|heart)/.test(type);
    cluster.propose('a', 'x');
    cluster.settle();
    const requestId = cluster.read('b', 'member');
    cluster.settle();
    expect(cluster.state('b').commitIndex).toBeLessThan(cluster.state('a').commitIndex);
    expect(cluster.results.get(requestId)).toBeUndefined();
    cluster.deliver = () => true;
    cluster.run(200);
    const index = cluster.state('a').commitIndex;
    expect(cluster.results.get(requestId)).toEqual({ type: 'read', index });
  });

  it('is given up after an election timeout, and its leader asked no more', () => {
    const cluster = led();
    let questions = 0;
    cluster.deliver = ({ type }) => {
      if (type === 'readIndexRequest') questions++;
      return type !== 'readIndexRequest';
    };
    const requestId = cluster.read('b', 'member');
    cluster.run(1_100);
    expect(cluster.results.get(requestId)).toMatchObject({ rejection: { code: 'ERAFTTIMEDOUT' } });
    const asked = questions;
    expect(asked).toBeLessThan(6);
    cluster.run(1_000);
    expect(questions).toBe(asked);
  });

  it('is refused in a new term, though the same leader leads again', () => {
    const cluster = led();
    cluster.deliver = ({ type }) => type !== 'readIndexRequest';
    const requestId = cluster.read('b', 'member');
    cluster.settle();
    const { state } = cluster.node('b');
    const term = Term(state.hardState.term + 2);
    const { id: to, incarnation: toIncarnation } = state.options;
    cluster.receive({
      type: 'heartbeatRequest',
      term,
      from: peer('a'),
      fromIncarnation: diskOf('a'),
      to,
      toIncarnation,
      commitIndex: state.commitIndex,
      round: 1,
      transferId: 0,
    });
    expect(state.leader).toBe(peer('a'));
    expect(cluster.results.get(requestId)).toMatchObject({ rejection: { code: 'EPERM' } });
  });

  it('is refused when there is no leader, or another one', () => {
    const cluster = led();
    cluster.deliver = ({ type }) => type !== 'readIndexRequest';
    const requestId = cluster.read('b', 'member');
    cluster.settle();
    cluster.crash('a');
    cluster.elect('c');
    const changed = { code: 'EPERM', text: 'the leader changed', outcome: 'notProposed' };
    expect(cluster.results.get(requestId)).toEqual({ type: 'rejected', rejection: changed });
    cluster.restart('a');
    const early = cluster.read('a', 'member');
    const unknown = { code: 'EPERM', text: 'no leader is known', outcome: 'notProposed' };
    expect(cluster.results.get(early)).toEqual({ type: 'rejected', rejection: unknown });
  });
});
