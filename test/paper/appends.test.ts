import { describe, expect, it } from '@jest/globals';
import { LogIndex, Term, type LogEntry } from '../../server/raft/core/index.ts';
import { CoreCluster, diskWith, ends, entryAt, peer } from '../support/core-cluster.ts';

/** The terms of a log, from index 1 on. */
const termsOf = (cluster: CoreCluster, letter: string): readonly number[] =>
  cluster.node(letter).disk.entries.map(({ id }) => id.term);

/** Entries after `previous`, one for each of `terms`. */
const after = (previous: number, terms: readonly number[]): readonly LogEntry[] =>
  terms.map((one, at) => entryAt(previous + 1 + at, one));

type Row = {
  readonly name: string;
  readonly previous: readonly [index: number, term: number];
  /** Of the entries that come. */
  readonly terms: readonly number[];
  readonly commit: number;
  readonly answer: string;
  /** Of all that the follower has then. */
  readonly log: readonly number[];
  readonly committed: number;
};

const LOG = [1, 2, 2];

const ROWS: readonly Row[] = [
  {
    name: 'follows its end',
    previous: [3, 2],
    terms: [3],
    commit: 4,
    answer: 'match 4',
    log: [1, 2, 2, 3],
    committed: 4,
  },
  {
    name: 'holds nothing new',
    previous: [3, 2],
    terms: [],
    commit: 3,
    answer: 'match 3',
    log: LOG,
    committed: 3,
  },
  {
    name: 'repeats what is there',
    previous: [1, 1],
    terms: [2, 2],
    commit: 2,
    answer: 'match 3',
    log: LOG,
    committed: 2,
  },
  {
    name: 'repeats a part, which cuts nothing',
    previous: [1, 1],
    terms: [2],
    commit: 3,
    answer: 'match 2',
    log: LOG,
    committed: 2,
  },
  {
    name: 'disagrees, so that the rest is cut',
    previous: [1, 1],
    terms: [3],
    commit: 1,
    answer: 'match 2',
    log: [1, 3],
    committed: 1,
  },
  {
    name: 'replaces everything',
    previous: [0, 0],
    terms: [3, 3, 3, 3],
    commit: 4,
    answer: 'match 4',
    log: [3, 3, 3, 3],
    committed: 4,
  },
  {
    name: 'leaves a gap',
    previous: [4, 3],
    terms: [3],
    commit: 5,
    answer: 'rejected',
    log: LOG,
    committed: 0,
  },
  {
    name: 'follows another entry',
    previous: [3, 3],
    terms: [3],
    commit: 4,
    answer: 'rejected',
    log: LOG,
    committed: 0,
  },
  {
    name: 'commits beyond what it holds',
    previous: [2, 2],
    terms: [2],
    commit: 9,
    answer: 'match 3',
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
      ...ends('a', 'b'),
      previous: { index: LogIndex(index), term: Term(term) },
      entries: after(index, row.terms),
      commitIndex: LogIndex(row.commit),
    });
    const [reply] = cluster.messages;
    const outcome = reply?.type === 'appendResponse' ? reply.outcome : undefined;
    const answer = outcome?.accepted === true ? `match ${String(outcome.matchIndex)}` : 'rejected';
    expect(answer).toBe(row.answer);
    expect(termsOf(cluster, 'b')).toEqual(row.log);
    expect(cluster.state('b').commitIndex).toBe(row.committed);
  });

  it.each([
    ['raises', 2, 2],
    ['never lowers', 0, 1],
    ['does not carry beyond the log', 9, 3],
  ])('a heartbeat %s the commit index', (_, commit, committed) => {
    const cluster = new CoreCluster('abc');
    cluster.start('b', { disk: diskWith([1, 2, 2]) });
    for (const commitIndex of [1, commit].map(LogIndex)) {
      const beat = { type: 'heartbeatRequest', term: Term(3), ...ends('a', 'b') } as const;
      cluster.receive({ ...beat, commitIndex, round: 1, transferId: 0 });
    }
    expect(cluster.state('b').commitIndex).toBe(committed);
  });
});

it.each([
  ['repeats less than that', [2], 3, [1, 2, 2]],
  ['brings more than that', [2, 2, 3, 3], 5, [1, 2, 2, 3, 3]],
  ['has something else there', [2, 3, 3, 3], 3, [1, 2, 2]],
])('an append from before the commit index that %s', (_, terms, matchIndex, log) => {
  const cluster = new CoreCluster('abc');
  cluster.start('b', { disk: diskWith([1, 2, 2]) });
  const sent = { term: Term(3), ...ends('a', 'b'), commitIndex: LogIndex(3) };
  cluster.receive({ type: 'heartbeatRequest', ...sent, round: 1, transferId: 0 });
  cluster.messages.length = 0;
  const previous = { index: LogIndex(1), term: Term(1) };
  cluster.receive({ type: 'appendRequest', ...sent, previous, entries: after(1, terms) });
  const [reply] = cluster.messages;
  const outcome = reply?.type === 'appendResponse' ? reply.outcome : undefined;
  expect(outcome).toEqual({ accepted: true, matchIndex });
  expect(termsOf(cluster, 'b')).toEqual(log);
});

describe('figure 7: a new leader makes any log like its own', () => {
  const LEADER = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
  it.each([
    ['a: lacks one entry', LEADER.slice(0, 9)],
    ['b: lacks many', LEADER.slice(0, 4)],
    ['c: has one more', [...LEADER, 6]],
    ['d: has more of a later term', [...LEADER, 7, 7]],
    ['e: lacks some and has others', [1, 1, 1, 4, 4, 4, 4]],
    ['f: has long runs of others', [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3]],
  ])('%s', (_, terms) => {
    const cluster = new CoreCluster('abc');
    cluster.start('a', { disk: diskWith(LEADER, 7) });
    cluster.start('b', { disk: diskWith(terms, 7) });
    cluster.elect('a');
    const made = termsOf(cluster, 'a');
    expect(made.slice(0, 11)).toEqual([...LEADER, 8]);
    for (const letter of 'bc') expect(termsOf(cluster, letter)).toEqual(made);
    expect(cluster.state('a').commitIndex).toBe(made.length);
  });
});

describe('§5.3 what a majority holds is committed, with all before it', () => {
  it.each([
    ['a', '', true],
    ['abc', '', false],
    ['abc', 'b', true],
    ['abcd', 'b', false],
    ['abcd', 'bc', true],
    ['abcde', 'b', false],
    ['abcde', 'bc', true],
  ])('in %p with answers from %p: %p', (voters, answering, committed) => {
    const cluster = new CoreCluster(voters);
    cluster.elect('a');
    cluster.run(300);
    cluster.deliver = ({ type, from }) =>
      type !== 'appendResponse' || answering.split('').map(peer).includes(from);
    for (const text of ['x', 'y']) cluster.propose('a', text);
    cluster.settle();
    expect(cluster.committed('a')).toEqual(committed ? ['x', 'y'] : []);
    cluster.run(100);
    for (const letter of answering) {
      expect(cluster.committed(letter)).toEqual(committed ? ['x', 'y'] : []);
    }
  });

  it('entries that waited for a member are committed when it is removed', () => {
    const cluster = new CoreCluster('ab');
    cluster.elect('a');
    cluster.run(300);
    cluster.change('a', { target: { type: 'removeVoter', peer: peer('b') } });
    cluster.propose('a', 'x');
    expect(cluster.committed('a')).toEqual(['x']);
  });

  it('a read that waited for a member is answered when it is removed', () => {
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
