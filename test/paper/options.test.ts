import { describe, expect, it } from '@jest/globals';
import { CORE_DEFAULTS, createState, MonotonicMs } from '../../server/raft/core/index.ts';
import { CoreCluster, diskOf, diskWith, peer } from '../support/raft/core-cluster.ts';

const MODES = [
  ['pre-vote and check quorum', { preVote: true, checkQuorum: true }],
  ['pre-vote alone', { preVote: true, checkQuorum: false }],
  ['check quorum alone', { preVote: false, checkQuorum: true }],
  ['neither pre-vote nor check quorum', { preVote: false, checkQuorum: false }],
] as const;

/** Fires the election timeout of one node and returns the leaders afterwards. */
function campaign(cluster: CoreCluster, letter: string): readonly string[] {
  cluster.now += 2_000;
  cluster.tick(letter);
  cluster.settle();
  return cluster.leaders();
}

describe.each(MODES)('§5.2 elections with %s', (_, core) => {
  it.each([
    ['abc', '', true],
    ['abc', 'c', true],
    ['abc', 'bc', false],
    ['abcd', 'cd', false],
    ['abcde', 'de', true],
    ['a', '', true],
  ])('voters %p with %p down: elected is %p', (voters, dead, elected) => {
    const cluster = new CoreCluster(voters, { core });
    for (const letter of dead) cluster.crash(letter);
    expect(campaign(cluster, 'a')).toEqual(elected ? ['a'] : []);
  });

  it('each member can take over from the previous leader', () => {
    const cluster = new CoreCluster('abc', { core });
    for (const letter of 'abcab') expect(campaign(cluster, letter)).toEqual([letter]);
  });

  it('an entry of a later term that no majority holds is overwritten', () => {
    const cluster = new CoreCluster('abcde', { core });
    // c led term 2 with the votes of d and e, and wrote an entry that no other node has.
    const disks = { a: [1], b: [1], c: [2], d: [], e: [] };
    for (const [letter, terms] of Object.entries(disks)) {
      const term = 'cde'.includes(letter) ? 2 : 1;
      cluster.start(letter, { disk: diskWith(terms, term) });
    }
    for (let attempt = 0; attempt < 3 && cluster.leaders().length === 0; attempt++) {
      campaign(cluster, 'a');
    }
    cluster.run(500);
    expect(cluster.leaders()).toEqual(['a']);
    for (const letter of 'abcde') expect(cluster.committed(letter)).toEqual(['1@1']);
  });

  it('two simultaneous candidates end with one leader and identical logs', () => {
    const cluster = new CoreCluster('abc', { core });
    cluster.deliver = ({ from, to }) => ![from, to].every((id) => id !== peer('b'));
    cluster.now += 2_000;
    for (const letter of 'ac') cluster.tick(letter);
    cluster.settle();
    expect(cluster.leaders().length).toBeLessThanOrEqual(1);
    cluster.heal();
    cluster.run(5_000);
    const [leader = 'none'] = cluster.leaders();
    cluster.propose(leader, 'x');
    cluster.run(200);
    for (const letter of 'abc') expect(cluster.committed(letter)).toEqual(['x']);
  });
});

it.each(MODES)('with %s, members in different terms elect a leader', (_, core) => {
  const cluster = new CoreCluster('abc', { core });
  for (const [letter, term] of Object.entries({ a: 9, b: 2, c: 5 })) {
    cluster.start(letter, { disk: diskWith([1], term) });
  }
  cluster.run(8_000);
  const [leader = 'none'] = cluster.leaders();
  expect(cluster.state(leader).hardState.term).toBeGreaterThan(9);
});

describe('the effect of each option', () => {
  it.each([
    ['with pre-vote the leader stays', true],
    ['without pre-vote the leader is deposed', false],
  ])('a member rejoins after campaigning in isolation: %s', (_, preVote) => {
    const cluster = new CoreCluster('abc', { core: { preVote } });
    cluster.elect('a');
    cluster.run(300);
    const { term } = cluster.state('a').hardState;
    cluster.isolate('c');
    cluster.run(10_000);
    expect(cluster.state('c').hardState.term > term).toBe(!preVote);
    cluster.heal();
    cluster.run(5_000);
    expect(cluster.leaders()).toHaveLength(1);
    expect(cluster.state('a').hardState.term > term).toBe(!preVote);
  });

  it.each([
    ['with check quorum it steps down', true],
    ['without check quorum it remains leader but commits nothing', false],
  ])('a leader is isolated: %s', (_, checkQuorum) => {
    const cluster = new CoreCluster('abc', { core: { checkQuorum } });
    cluster.elect('a');
    cluster.run(300);
    cluster.isolate('a');
    cluster.propose('a', 'lost');
    cluster.run(3_000);
    expect(cluster.leaders().includes('a')).toBe(!checkQuorum);
    expect(cluster.committed('a')).toEqual([]);
  });

  it('without check quorum, reads wait for a quorum indefinitely in a bounded number of rounds', () => {
    const cluster = new CoreCluster('abc', { core: { checkQuorum: false } });
    cluster.elect('a');
    cluster.run(300);
    cluster.deliver = ({ type }) => type !== 'heartbeatResponse';
    const requestIds = [cluster.read('a'), cluster.read('a')];
    cluster.run(20_000);
    expect(cluster.leaderOf('a').round).toBeGreaterThan(200);
    expect(cluster.leaderOf('a').rounds.length).toBeLessThanOrEqual(64);
    for (const requestId of requestIds) expect(cluster.results.get(requestId)).toBeUndefined();
    cluster.heal();
    cluster.run(200);
    for (const requestId of requestIds) {
      expect(cluster.results.get(requestId)).toMatchObject({ type: 'read' });
    }
  });

  it('vote() takes over from a healthy leader when pre-vote is disabled', () => {
    const cluster = new CoreCluster('abc', { core: { preVote: false } });
    cluster.elect('a');
    cluster.run(300);
    cluster.campaign('b');
    cluster.settle();
    expect(cluster.leaders()).toEqual(['b']);
  });

  it('a leader lease without check quorum is rejected, since there would be no follower leases', () => {
    const self = { id: peer('a'), incarnation: diskOf('a'), seed: 1 };
    const options = { ...CORE_DEFAULTS, ...self, checkQuorum: false, leaderLease: true };
    const start = {
      now: MonotonicMs(0),
      reset: undefined,
      initialVoters: new Set([peer('a')]),
      joined: true,
    };
    expect(() => createState(options, { ...diskWith([]).recovered(), ...start })).toThrow(
      'leaderLease requires checkQuorum',
    );
  });
});
