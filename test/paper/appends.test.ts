import { describe, expect, it } from '@jest/globals';
import { LogIndex, Term, type LogEntry } from '../../server/raft/core/index.ts';
import { CoreCluster, diskWith, endpoints, entryAt, peer } from '../support/raft/core-cluster.ts';

/** Returns the terms of a node's log entries, starting at index 1. */
const termsOf = (cluster: CoreCluster, letter: string): readonly number[] =>
  cluster.node(letter).disk.entries.map(({ id }) => id.term);

/** Creates entries that follow index `previous`, one for each of `terms`. */
const after = (previous: number, terms: readonly number[]): readonly LogEntry[] =>
  terms.map((one, at) => entryAt(previous + 1 + at, one));

type Row = {
  readonly name: string;
  readonly previous: readonly [index: number, term: number];
  /** The terms of the entries in the request. */
  readonly terms: readonly number[];
  readonly commit: number;
  readonly response: string;
  /** The terms of the follower's log afterwards. */
  readonly log: readonly number[];
  readonly committed: number;
};

const LOG = [1, 2, 2];

const ROWS: readonly Row[] = [
  {
    name: 'follows the last entry',
    previous: [3, 2],
    terms: [3],
    commit: 4,
    response: 'match 4',
    log: [1, 2, 2, 3],
    committed: 4,
  },
  {
    name: 'has no entries',
    previous: [3, 2],
    terms: [],
    commit: 3,
    response: 'match 3',
    log: LOG,
    committed: 3,
  },
  {
    name: 'duplicates existing entries',
    previous: [1, 1],
    terms: [2, 2],
    commit: 2,
    response: 'match 3',
    log: LOG,
    committed: 2,
  },
  {
    name: 'duplicates some entries and truncates nothing',
    previous: [1, 1],
    terms: [2],
    commit: 3,
    response: 'match 2',
    log: LOG,
    committed: 2,
  },
  {
    name: 'conflicts and truncates the rest',
    previous: [1, 1],
    terms: [3],
    commit: 1,
    response: 'match 2',
    log: [1, 3],
    committed: 1,
  },
  {
    name: 'replaces the whole log',
    previous: [0, 0],
    terms: [3, 3, 3, 3],
    commit: 4,
    response: 'match 4',
    log: [3, 3, 3, 3],
    committed: 4,
  },
  {
    name: 'leaves a gap',
    previous: [4, 3],
    terms: [3],
    commit: 5,
    response: 'rejected',
    log: LOG,
    committed: 0,
  },
  {
    name: 'has a mismatched previous entry',
    previous: [3, 3],
    terms: [3],
    commit: 4,
    response: 'rejected',
    log: LOG,
    committed: 0,
  },
  {
    name: 'has a commit index beyond its entries',
    previous: [2, 2],
    terms: [2],
    commit: 9,
    response: 'match 3',
    log: LOG,
    committed: 3,
  },
];

describe('figure 2, AppendEntries at a follower whose log has the terms 1 2 2', () => {
  it.each(ROWS)('appendWithTheSameIndex: an append that $name', (row) => {
    const [index, term] = row.previous;
    const cluster = new CoreCluster('abc');
    cluster.start('b', { disk: diskWith(LOG) });
    cluster.receive({
      type: 'appendRequest',
      term: Term(3),
      ...endpoints('a', 'b'),
      previous: { index: LogIndex(index), term: Term(term) },
      entries: after(index, row.terms),
      commitIndex: LogIndex(row.commit),
    });
    const [reply] = cluster.messages;
    const outcome = reply?.type === 'appendResponse' ? reply.outcome : undefined;
    const response =
      outcome?.accepted === true ? `match ${String(outcome.matchIndex)}` : 'rejected';
    expect(response).toBe(row.response);
    expect(termsOf(cluster, 'b')).toEqual(row.log);
    expect(cluster.state('b').commitIndex).toBe(row.committed);
  });

  it.each([
    ['raises', 2, 2],
    ['never lowers', 0, 1],
    ['that names a missing entry does not change', 9, 1],
  ])('a heartbeat %s the commit index', (_, commit, committed) => {
    const cluster = new CoreCluster('abc');
    cluster.start('b', { disk: diskWith([1, 2, 2]) });
    for (const commitIndex of [1, commit].map(LogIndex)) {
      const beat = { type: 'heartbeatRequest', term: Term(3), ...endpoints('a', 'b') } as const;
      const commitTerm = Term(commitIndex === 1 ? 1 : 2);
      cluster.receive({ ...beat, commitIndex, commitTerm, round: 1, transferId: 0 });
    }
    expect(cluster.state('b').commitIndex).toBe(committed);
  });
});

it.each([
  ['ends before the commit index', [2], 3, [1, 2, 2]],
  ['extends beyond the commit index', [2, 2, 3, 3], 5, [1, 2, 2, 3, 3]],
  ['conflicts at the commit index', [2, 3, 3, 3], undefined, [1, 2, 2]],
])('handles an append that starts below the commit index and %s', (_, terms, matchIndex, log) => {
  const cluster = new CoreCluster('abc');
  cluster.start('b', { disk: diskWith([1, 2, 2]) });
  const sent = { term: Term(3), ...endpoints('a', 'b'), commitIndex: LogIndex(3) };
  cluster.receive({
    type: 'heartbeatRequest',
    ...sent,
    commitTerm: Term(2),
    round: 1,
    transferId: 0,
  });
  cluster.messages.length = 0;
  const previous = { index: LogIndex(1), term: Term(1) };
  cluster.receive({ type: 'appendRequest', ...sent, previous, entries: after(1, terms) });
  const [reply] = cluster.messages;
  const outcome = reply?.type === 'appendResponse' ? reply.outcome : undefined;
  expect(outcome).toEqual(matchIndex && { accepted: true, matchIndex });
  expect(termsOf(cluster, 'b')).toEqual(log);
});

describe('figure 7: a new leader overwrites any follower log with its own', () => {
  const LEADER = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
  it.each([
    ['a: lacks one entry', LEADER.slice(0, 9)],
    ['b: lacks many entries', LEADER.slice(0, 4)],
    ['c: has one extra entry', [...LEADER, 6]],
    ['d: has extra entries of a later term', [...LEADER, 7, 7]],
    ['e: lacks some entries and has conflicting ones', [1, 1, 1, 4, 4, 4, 4]],
    ['f: has long runs of conflicting entries', [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3]],
  ])('%s', (_, terms) => {
    const cluster = new CoreCluster('abc');
    cluster.start('a', { disk: diskWith(LEADER, 7) });
    cluster.start('b', { disk: diskWith(terms, 7) });
    cluster.elect('a');
    const leaderTerms = termsOf(cluster, 'a');
    expect(leaderTerms.slice(0, 11)).toEqual([...LEADER, 8]);
    for (const letter of 'bc') expect(termsOf(cluster, letter)).toEqual(leaderTerms);
    expect(cluster.state('a').commitIndex).toBe(leaderTerms.length);
  });
});

describe('§5.3 an entry stored on a majority commits, with all entries before it', () => {
  it.each([
    ['a', '', true],
    ['abc', '', false],
    ['abc', 'b', true],
    ['abcd', 'b', false],
    ['abcd', 'bc', true],
    ['abcde', 'b', false],
    ['abcde', 'bc', true],
  ])('voters %p with responses from %p: committed is %p', (voters, responding, committed) => {
    const cluster = new CoreCluster(voters);
    cluster.elect('a');
    cluster.run(300);
    cluster.deliver = ({ type, from }) =>
      type !== 'appendResponse' || responding.split('').map(peer).includes(from);
    for (const text of ['x', 'y']) cluster.propose('a', text);
    cluster.settle();
    expect(cluster.committed('a')).toEqual(committed ? ['x', 'y'] : []);
    cluster.run(100);
    for (const letter of responding) {
      expect(cluster.committed(letter)).toEqual(committed ? ['x', 'y'] : []);
    }
  });

  it('commits entries that waited for a member once it is removed', () => {
    const cluster = new CoreCluster('ab');
    cluster.elect('a');
    cluster.run(300);
    cluster.change('a', { target: { type: 'removeVoter', peer: peer('b') } });
    cluster.propose('a', 'x');
    expect(cluster.committed('a')).toEqual(['x']);
  });

  it('serves a read that waited for a member once it is removed', () => {
    const cluster = new CoreCluster('ab');
    cluster.elect('a');
    cluster.run(300);
    cluster.isolate('a');
    const requestId = cluster.read('a');
    cluster.settle();
    expect(cluster.results.get(requestId)).toBeUndefined();
    cluster.change('a', { target: { type: 'removeVoter', peer: peer('b') } });
    cluster.run(200);
    expect(cluster.results.get(requestId)).toMatchObject({ type: 'read' });
    expect(cluster.leaderOf('a').rounds).toEqual([]);
  });
});
