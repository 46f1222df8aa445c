import { describe, expect, it } from '@jest/globals';
import { Incarnation, LogIndex, type Message } from '../../server/raft/core/index.ts';
import { CoreCluster, endpoints, peer } from '../support/raft/core-cluster.ts';

/** A second incarnation that claims to be the same member. */
const OTHER = Incarnation('another disk');

/** Creates a follower's response that acknowledges the leader's log up to `matchIndex`. */
function accepted(cluster: CoreCluster, from: string, matchIndex: LogIndex): Message {
  const { term } = cluster.state('a').hardState;
  const outcome = { accepted: true as const, matchIndex };
  return { type: 'appendResponse', term, ...endpoints(from, 'a'), outcome, readonly: false };
}

describe('§5.3: only one incarnation of each member counts towards a quorum', () => {
  it('ignores an acknowledgement from an incarnation that the member is not bound to', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    cluster.propose('a', 'x');
    cluster.messages.length = 0;
    const response = accepted(cluster, 'c', cluster.state('a').log.lastIndex());
    cluster.receive({ ...response, fromIncarnation: OTHER });
    expect(cluster.committed('a')).toEqual([]);
    cluster.receive(response);
    expect(cluster.committed('a')).toEqual(['x']);
  });

  it('counts the first incarnation that responds for an unbound member', () => {
    const cluster = new CoreCluster('abcde');
    // b and c elect a; d and e have not responded yet.
    cluster.deliver = ({ to, type }) =>
      ![peer('d'), peer('e')].includes(to) && type !== 'appendResponse';
    cluster.elect('a');
    cluster.heal();
    const last = cluster.state('a').log.lastIndex();
    cluster.receive(accepted(cluster, 'd', LogIndex(0)));
    cluster.receive({ ...accepted(cluster, 'd', last), fromIncarnation: OTHER });
    cluster.receive(accepted(cluster, 'b', last));
    expect(cluster.state('a').commitIndex).toBe(0);
    cluster.receive(accepted(cluster, 'd', last));
    expect(cluster.state('a').commitIndex).toBe(last);
  });

  it('binds a member to the first of two incarnations that vote as that member', () => {
    const cluster = new CoreCluster('abcde', { core: { preVote: false } });
    cluster.now += 2_000;
    cluster.tick('a');
    cluster.messages.length = 0;
    const { term } = cluster.state('a').hardState;
    const vote = (letter: string): Message => ({
      type: 'voteResponse',
      term,
      ...endpoints(letter, 'a'),
      requestTerm: term,
      preVote: false,
      granted: true,
      rejectedByLease: false,
    });
    cluster.receive(vote('d'));
    cluster.receive({ ...vote('d'), fromIncarnation: OTHER });
    expect(cluster.leaders()).toEqual([]);
    cluster.receive(vote('b'));
    expect(cluster.leaders()).toEqual(['a']);
    const { incarnations } = cluster.state('a').configurations.latest().configuration;
    expect(incarnations.get(peer('d'))).toBe('disk-d');
  });
});
