import { describe, expect, it } from '@jest/globals';
import { Incarnation, LogIndex, type Message } from '../../server/raft/core/index.ts';
import { CoreCluster, ends, peer } from '../support/core-cluster.ts';

/** Another disk that claims to be the same member. */
const OTHER = Incarnation('another disk');

/** A follower says that it has the leader's log up to `matchIndex`. */
function accepted(cluster: CoreCluster, from: string, matchIndex: LogIndex): Message {
  const { term } = cluster.state('a').hardState;
  const outcome = { accepted: true as const, matchIndex };
  return { type: 'appendResponse', term, ...ends(from, 'a'), outcome, readonly: false };
}

describe('§5.3: of each member one disk is counted, since another one has promised nothing', () => {
  it('an acknowledgement of a disk that the member is not bound to commits nothing', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    cluster.propose('a', 'x');
    cluster.messages.length = 0;
    const answer = accepted(cluster, 'c', cluster.state('a').log.lastIndex());
    cluster.receive({ ...answer, fromIncarnation: OTHER });
    expect(cluster.committed('a')).toEqual([]);
    cluster.receive(answer);
    expect(cluster.committed('a')).toEqual(['x']);
  });

  it('of a member that is not bound yet the disk that was heard first counts', () => {
    const cluster = new CoreCluster('abcde');
    // Elected by b and c; d and e have not been heard.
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

  it('of two disks that vote as the same member the first one is bound to it', () => {
    const cluster = new CoreCluster('abcde', { core: { preVote: false } });
    cluster.now += 2_000;
    cluster.tick('a');
    cluster.messages.length = 0;
    const { term } = cluster.state('a').hardState;
    const vote = (letter: string): Message => ({
      type: 'voteResponse',
      term,
      ...ends(letter, 'a'),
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
