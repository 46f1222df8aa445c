import { describe, expect, it } from '@jest/globals';
import { LogIndex, Term, type Message } from '../../server/raft/core/index.ts';
import { CoreCluster, endpoints, peer } from '../support/raft/core-cluster.ts';

type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';
const ROLES: readonly Role[] = ['follower', 'preCandidate', 'candidate', 'leader'];

/** Creates a cluster in which a has the given role and no messages are queued. */
function inRole(role: Role, core: { readonly checkQuorum?: boolean } = {}): CoreCluster {
  const cluster = new CoreCluster('abc', { core });
  if (role === 'leader') cluster.elect('a');
  // Deliver only pre-votes, so that a candidate does not win.
  cluster.deliver = (message) => role === 'candidate' && 'preVote' in message && message.preVote;
  if (role === 'preCandidate' || role === 'candidate') {
    cluster.now += 2_000;
    cluster.tick('a');
  }
  cluster.settle();
  cluster.heal();
  expect(cluster.state('a').role.type).toBe(role);
  return cluster;
}

const term = (cluster: CoreCluster): Term => cluster.state('a').hardState.term;

/** Returns an append and a heartbeat from b as the leader of term `of`. */
const messages = (cluster: CoreCluster, of: number): readonly Message[] => {
  const { log } = cluster.state('a');
  const common = { term: Term(of), ...endpoints('b', 'a') };
  return [
    {
      ...common,
      type: 'appendRequest',
      previous: log.lastId(),
      entries: [],
      commitIndex: LogIndex(0),
    },
    {
      ...common,
      type: 'heartbeatRequest',
      commitIndex: LogIndex(0),
      commitTerm: Term(0),
      round: 1,
      transferId: 0,
    },
  ];
};

describe('§5.1 terms', () => {
  it.each(ROLES)('a %s follows a leader of a later term', (role) => {
    for (const which of [0, 1]) {
      const cluster = inRole(role);
      const later = term(cluster) + 3;
      const message = messages(cluster, later)[which];
      if (message !== undefined) cluster.receive(message);
      expect(cluster.state('a')).toMatchObject({
        role: { type: 'follower' },
        leader: peer('b'),
        hardState: { term: later, votedFor: undefined },
      });
    }
  });

  it.each(['preCandidate', 'candidate'] as const)(
    'a %s follows the leader of its own term',
    (role) => {
      const cluster = inRole(role);
      const before = term(cluster);
      const [append] = messages(cluster, before);
      if (append !== undefined) cluster.receive(append);
      expect(cluster.state('a')).toMatchObject({ role: { type: 'follower' }, leader: peer('b') });
      expect(term(cluster)).toBe(before);
    },
  );

  it.each(ROLES)(
    'a %s rejects a leader of an earlier term and responds with the current term',
    (role) => {
      const cluster = inRole(role);
      const before = term(cluster);
      for (const message of messages(cluster, before - 1)) cluster.receive(message);
      expect(cluster.state('a').role.type).toBe(role);
      expect(cluster.messages.map((message) => message.term)).toEqual([before, before]);
    },
  );

  it.each(ROLES)('a %s votes for a candidate of a later term whose log is up to date', (role) => {
    const cluster = inRole(role, { checkQuorum: false });
    const before = term(cluster);
    const request = {
      type: 'voteRequest' as const,
      term: Term(before + 1),
      ...endpoints('b', 'a'),
      lastLog: cluster.state('a').log.lastId(),
      triggered: false,
    };
    cluster.receive({ ...request, preVote: true });
    expect(cluster.messages.at(-1)).toMatchObject({ preVote: true, granted: true });
    expect([term(cluster), cluster.state('a').role.type]).toEqual([before, role]);
    cluster.receive({ ...request, preVote: false });
    expect(cluster.messages.at(-1)).toMatchObject({ preVote: false, granted: true });
    expect(cluster.state('a').hardState).toMatchObject({ term: before + 1, votedFor: peer('b') });
  });
});

describe('§5.2 timers', () => {
  it('a node starts as a follower and, without a leader, votes for itself in the next term', () => {
    const cluster = new CoreCluster('abc', { core: { preVote: false } });
    expect(cluster.state('a')).toMatchObject({ role: { type: 'follower' }, leader: undefined });
    for (const expected of [2, 3]) {
      // In the second iteration, a is a candidate that received no responses.
      cluster.deliver = () => false;
      cluster.now += 2_000;
      cluster.tick('a');
      const asked = cluster.messages.splice(0).map(({ to, type }) => [to, type]);
      expect(asked).toEqual([
        [peer('b'), 'voteRequest'],
        [peer('c'), 'voteRequest'],
      ]);
      expect(cluster.state('a')).toMatchObject({
        role: { type: 'candidate' },
        hardState: { term: expected, votedFor: peer('a') },
      });
    }
  });

  it('a leader does not campaign, and sends ten heartbeats per election timeout', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const before = term(cluster);
    const beats = { a: 0, b: 0, c: 0 };
    cluster.observer = {
      sent: ({ type, from }) => {
        if (type !== 'heartbeatRequest') return;
        for (const letter of ['a', 'b', 'c'] as const) if (from === peer(letter)) beats[letter]++;
      },
    };
    cluster.run(10_000);
    expect(beats).toEqual({ a: 2 * 100, b: 0, c: 0 });
    expect([cluster.leaders(), term(cluster)]).toEqual([['a'], before]);
  });
});

describe('§8 requests that require the leader', () => {
  const requests: Record<string, (cluster: CoreCluster) => number> = {
    'a proposal': (cluster) => cluster.propose('b', 'x'),
    'a read': (cluster) => cluster.read('b'),
    'a membership change': (cluster) =>
      cluster.change('b', { target: { type: 'removeVoter', peer: peer('c') } }),
  };

  it.each(Object.keys(requests))('a follower rejects %s and names its leader', (what) => {
    const cluster = new CoreCluster('abc');
    const rejectionOf = (): unknown => cluster.results.get(requests[what]?.(cluster) ?? 0);
    const rejection = { code: 'EPERM', outcome: 'notProposed' };
    expect(rejectionOf()).toMatchObject({ rejection });
    expect(rejectionOf()).not.toHaveProperty('rejection.leader');
    cluster.elect('a');
    expect(rejectionOf()).toMatchObject({ rejection: { ...rejection, leader: peer('a') } });
  });
});
