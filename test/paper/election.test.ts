import { describe, expect, it } from '@jest/globals';
import { LogIndex, MonotonicMs, Term } from '../../common/model/ids.ts';
import type { Message } from '../../server/raft/core/message.ts';
import { CoreCluster, diskOf, IDLE_HEARTBEAT_FIELDS, peer } from '../support/raft/core-cluster.ts';

describe('§5.2 leader election', () => {
  it('a group of three elects exactly one leader', () => {
    const cluster = new CoreCluster('abc');
    cluster.run(3_000);
    expect(cluster.leaders()).toHaveLength(1);
  });

  it('a group of one elects itself, but only once its own vote is durable', () => {
    const cluster = new CoreCluster('a');
    cluster.node('a').diskIsFast = false;
    cluster.now = 2_000;
    cluster.tick('a');
    expect(cluster.leaders()).toEqual([]);
    cluster.flushDisk('a');
    expect(cluster.leaders()).toEqual(['a']);
  });

  it('a candidate requests votes only once its own vote is durable', () => {
    const cluster = new CoreCluster('abc');
    cluster.node('a').diskIsFast = false;
    cluster.now = 2_000;
    cluster.tick('a');
    cluster.settle();
    const asked = (): boolean =>
      cluster.messages.some((message) => message.type === 'voteRequest' && !message.preVote);
    expect(cluster.state('a').role.type).toBe('candidate');
    expect(asked()).toBe(false);
    cluster.flushDisk('a');
    expect(asked()).toBe(true);
  });

  it('a node votes for one candidate per term, even across a crash', () => {
    const cluster = new CoreCluster('abc');
    cluster.isolate('ab');
    cluster.elect('a');
    const term = cluster.state('b').hardState.term;
    cluster.restart('b');
    cluster.now += 5_000;
    const granted: boolean[] = [];
    cluster.deliver = (message) => {
      if (message.type === 'voteResponse' && !message.preVote) granted.push(message.granted);
      return true;
    };
    cluster.receive({
      type: 'voteRequest',
      term,
      from: peer('c'),
      fromIncarnation: diskOf('c'),
      to: peer('b'),
      toIncarnation: diskOf('b'),
      preVote: false,
      lastLog: { term, index: LogIndex(99) },
      triggered: false,
    });
    cluster.settle();
    expect(granted).toEqual([false]);
    expect(cluster.node('b').disk.hardState.votedFor).toBe(peer('a'));
  });

  it('election timeouts are drawn at random within [t, 1.5 t]', () => {
    const waits = new Set<number>();
    for (let seed = 1; seed <= 50; seed++) {
      const cluster = new CoreCluster('abc', { seed });
      cluster.elect('a');
      const wait = cluster.state('b').electionDeadline - cluster.now;
      expect(wait).toBeGreaterThanOrEqual(1_000);
      expect(wait).toBeLessThanOrEqual(1_500);
      waits.add(Math.floor(wait));
    }
    expect(waits.size).toBeGreaterThan(30);
  });

  it('a leader that sees a higher term steps down', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const term = Term(cluster.state('a').hardState.term + 5);
    cluster.receive({
      type: 'heartbeatResponse',
      term,
      from: peer('b'),
      fromIncarnation: diskOf('b'),
      to: peer('a'),
      toIncarnation: diskOf('a'),
      ...IDLE_HEARTBEAT_FIELDS,
    });
    expect(cluster.state('a').role.type).toBe('follower');
    expect(cluster.state('a').hardState).toMatchObject({ term, votedFor: undefined });
  });
});

describe('§5.4.1 election restriction', () => {
  it.each([
    ['a shorter log of the same term', { term: 2, index: 1 }, false],
    ['a longer log of an older term', { term: 1, index: 99 }, false],
    ['an equal log', { term: 2, index: 3 }, true],
    ['a shorter log of a newer term', { term: 3, index: 1 }, true],
  ])('a vote for a candidate with %s: granted is %p', (_, lastLog, granted) => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.propose('a', 'x');
    cluster.settle();
    expect(cluster.state('b').log.lastId()).toEqual({ term: 2, index: 3 });
    cluster.now += 5_000;
    const responses: boolean[] = [];
    cluster.deliver = (message) => {
      if (message.type === 'voteResponse') responses.push(message.granted);
      return true;
    };
    cluster.receive({
      type: 'voteRequest',
      term: Term(7),
      from: peer('c'),
      fromIncarnation: diskOf('c'),
      to: peer('b'),
      toIncarnation: diskOf('b'),
      preVote: false,
      lastLog: { term: Term(lastLog.term), index: LogIndex(lastLog.index) },
      triggered: false,
    });
    // The request's timestamp moves the voter's clock past the end of its follower lease.
    cluster.settle();
    expect(responses).toEqual([granted]);
  });
});

describe('dissertation §9.6 pre-vote and §6.2 check quorum', () => {
  it('a partitioned node does not raise the term of the group when it rejoins', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const { term } = cluster.state('a').hardState;
    cluster.isolate('c');
    cluster.run(20_000);
    cluster.heal();
    cluster.run(5_000);
    expect(cluster.leaders()).toEqual(['a']);
    expect(cluster.state('c').hardState.term).toBe(term);
  });

  it('a leader steps down when no majority responds', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.isolate('a');
    cluster.run(1_200);
    expect(cluster.state('a').role.type).not.toBe('leader');
  });

  it('a voter with an active leader rejects votes and does not adopt the higher term (§4.2.3)', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const { term } = cluster.state('b').hardState;
    cluster.receive({
      type: 'voteRequest',
      term: Term(term + 9),
      from: peer('c'),
      fromIncarnation: diskOf('c'),
      to: peer('b'),
      toIncarnation: diskOf('b'),
      preVote: false,
      lastLog: { term: Term(99), index: LogIndex(99) },
      triggered: false,
    });
    expect(cluster.state('b').hardState.term).toBe(term);
  });

  it('a leader that disconnects permanently is replaced within a few heartbeat intervals', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.crash('a');
    disconnectLeader(cluster, 'bc');
    cluster.run(400);
    expect(cluster.leaders()).toHaveLength(1);
  });

  it('a leader that disconnects and reconnects remains leader', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const { term } = cluster.state('a').hardState;
    for (let time = 0; time < 20; time++) {
      disconnectLeader(cluster, 'bc');
      cluster.run(150);
    }
    expect(cluster.leaders()).toEqual(['a']);
    expect(cluster.state('a').hardState.term).toBe(term);
  });

  it('a single voter that loses its connection to the leader does not depose it', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const { term } = cluster.state('a').hardState;
    cluster.deliver = involvesC;
    disconnectLeader(cluster, 'b');
    cluster.run(3_000);
    expect(cluster.state('a').hardState.term).toBe(term);
  });

  it('a brief disconnect does not depose the leader while another voter is a pre-candidate', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const cluster = new CoreCluster('abc', { seed });
      cluster.elect('a');
      const { term } = cluster.state('a').hardState;
      cluster.deliver = involvesC;
      cluster.run(2_000 + seed * 7);
      expect(cluster.state('b').role.type).toBe('preCandidate');
      disconnectLeader(cluster, 'c');
      cluster.run(500);
      expect(cluster.state('a').hardState.term).toBe(term);
    }
  });

  it('with leases, voters wait out the follower lease after the leader disconnects (§6.4)', () => {
    const cluster = new CoreCluster('abc', { core: { leaderLease: true } });
    cluster.elect('a');
    cluster.crash('a');
    disconnectLeader(cluster, 'bc');
    cluster.run(900);
    expect(cluster.leaders()).toEqual([]);
  });

  it('a restarted voter honours a follower lease that it may have granted before (§6.4)', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    const responses: unknown[] = [];
    cluster.deliver = (message) => {
      if (message.type === 'voteResponse') responses.push(message.rejectedByLease);
      return true;
    };
    const ask = (preVote: boolean): void => {
      cluster.receive({
        type: 'voteRequest',
        term: Term(3),
        from: peer('c'),
        fromIncarnation: diskOf('c'),
        to: peer('b'),
        toIncarnation: diskOf('b'),
        preVote,
        lastLog: { term: Term(9), index: LogIndex(99) },
        triggered: false,
      });
      cluster.settle();
    };
    cluster.restart('b', { followerLeaseMs: 1_000 });
    for (const preVote of [true, false]) ask(preVote);
    cluster.now += 1_000;
    ask(true);
    cluster.restart('b');
    ask(true);
    expect(responses).toEqual([true, true, false, false]);
  });

  it('a fully restarted group elects a leader within an election timeout, after any lease expires', () => {
    for (const followerLeaseMs of [0, 1_000]) {
      const cluster = new CoreCluster('abc');
      cluster.elect('a');
      for (const letter of 'abc') cluster.restart(letter, { followerLeaseMs });
      // A live leader would have sent two heartbeats by then.
      cluster.run(Math.max(followerLeaseMs, 200) - 10);
      expect(cluster.leaders()).toEqual([]);
      cluster.run(510);
      expect(cluster.leaders()).toHaveLength(1);
    }
  });

  it('a live leader remains leader when a majority restarts at once', () => {
    for (let seed = 1; seed <= 50; seed++) {
      const cluster = new CoreCluster('abc', { seed });
      cluster.elect('a');
      for (const letter of 'bc') cluster.restart(letter);
      cluster.run(1_000);
      expect(cluster.leaders()).toEqual(['a']);
    }
  });

  it('a three-second stall of a follower or the leader does not change the term', () => {
    const cluster = new CoreCluster('abc');
    cluster.run(3_000);
    const [leader] = cluster.leaders();
    const { term } = cluster.state('a').hardState;
    for (const letter of ['a', 'b', 'c']) {
      // Queued messages are handled before the late tick, which reports how late it is.
      cluster.now += 3_000;
      for (const other of ['a', 'b', 'c'])
        if (other !== letter) cluster.tick(other, cluster.now, 3_000);
      cluster.settle();
      cluster.tick(letter, cluster.now, 3_000);
      cluster.settle();
    }
    cluster.run(2_000);
    expect(cluster.leaders()).toEqual([leader]);
    expect(cluster.state('a').hardState.term).toBe(term);
  });

  it('a node with an empty disk neither votes nor campaigns before a leader addresses it', () => {
    const cluster = new CoreCluster('ab', { joining: ['b'] });
    cluster.run(10_000);
    expect(cluster.leaders()).toEqual([]);
    expect(cluster.state('b').hardState.term).toBe(1);
  });

  it('a vote from an incarnation that the member is not bound to does not count', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(500);
    expect(cluster.state('a').configurations.latest().configuration.incarnations.size).toBe(3);
    cluster.nodes.delete('b');
    cluster.nodes.delete('c');
    cluster.restart('a');
    cluster.now += 5_000;
    cluster.event('a', { type: 'tick', now: MonotonicMs(cluster.now), lateByMs: 0 });
    for (const letter of ['b', 'c']) {
      cluster.receive({
        type: 'voteResponse',
        term: Term(2),
        from: peer(letter),
        fromIncarnation: diskOf('other'),
        to: peer('a'),
        toIncarnation: diskOf('a'),
        preVote: true,
        requestTerm: Term(3),
        granted: true,
        rejectedByLease: false,
      });
    }
    expect(cluster.state('a').role.type).toBe('preCandidate');
  });
});

/** Delivers only the messages from and to c. */
const involvesC = ({ from, to }: Message): boolean => [from, to].includes(peer('c'));

/** Closes the connections from leader a to these voters. */
function disconnectLeader(cluster: CoreCluster, voters: string): void {
  for (const letter of voters) {
    cluster.event(letter, { type: 'peerDisconnected', peer: peer('a') });
  }
}

describe('a pause of the process', () => {
  it('postpones the next campaign by at most one timeout, also while the vote is being saved', () => {
    const cluster = new CoreCluster('abc');
    cluster.node('a').diskIsFast = false;
    cluster.now += 2_000;
    cluster.tick('a');
    cluster.settle();
    expect(cluster.state('a').role.type).toBe('candidate');
    cluster.now += 60_000;
    cluster.tick('a', cluster.now, 60_000);
    expect(cluster.state('a').electionDeadline - cluster.now).toBeLessThanOrEqual(1_500);
  });
});
