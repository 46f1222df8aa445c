import { beforeEach, describe, expect, it } from '@jest/globals';
import { LogIndex, step, type Effect, type Event } from '../../../../server/raft/core/index.ts';
import type { Progress } from '../../../../server/raft/core/progress.ts';
import type { RaftState } from '../../../../server/raft/core/state.ts';
import {
  CoreCluster,
  ends,
  entryAt,
  NOTHING_TO_TELL,
  peer,
} from '../../../support/core-cluster.ts';

/** Entries that c lacks, and that a has on disk alone. */
const BEHIND = 8;

describe('a leader that reads entries from disk for a follower', () => {
  let cluster: CoreCluster;
  let leader: RaftState;
  /** The last entry that c has. */
  let last: number;

  beforeEach(() => {
    cluster = new CoreCluster('abc', { core: { recentBytesMax: 0 } });
    cluster.elect('a');
    cluster.run(300);
    leader = cluster.state('a');
    last = leader.log.lastIndex();
    cluster.isolate('c');
    cluster.event('a', { type: 'peerUnreachable', peer: peer('c') });
    for (let i = 0; i < BEHIND; i++) cluster.propose('a', String(i));
    cluster.run(100);
  });

  const progress = (): Progress | undefined => cluster.leaderOf('a').progress.get(peer('c'));

  /** What the leader sends to c, or reads for it; nothing is carried out. */
  const begun = (event: Event): readonly string[] =>
    step(leader, event).flatMap((effect: Effect) => {
      if (effect.type === 'fetch') return [`fetch from ${String(effect.from)}`];
      if (effect.type !== 'send' || effect.message.type !== 'appendRequest') return [];
      return [`append after ${String(effect.message.previous.index)}`];
    });

  const heartbeatAnswered = (): Event => ({
    type: 'message',
    now: leader.now,
    message: {
      type: 'heartbeatResponse',
      term: leader.hardState.term,
      ...ends('c', 'a'),
      ...NOTHING_TO_TELL,
    },
  });

  const appendAnswered = (matchIndex: number): Event => ({
    type: 'message',
    now: leader.now,
    message: {
      type: 'appendResponse',
      term: leader.hardState.term,
      ...ends('c', 'a'),
      outcome: { accepted: true, matchIndex: LogIndex(matchIndex) },
      readonly: false,
    },
  });

  const fetched = (first: number): Event => {
    const entries = Array.from({ length: BEHIND }, (_, at) =>
      entryAt(first + at, leader.hardState.term),
    );
    return { type: 'fetched', peer: peer('c'), entries };
  };

  it('sends them, and nothing else meanwhile', () => {
    expect(begun(heartbeatAnswered())).toEqual([`fetch from ${String(last + 1)}`]);
    expect(begun(heartbeatAnswered())).toEqual([]);
    expect(begun(fetched(last + 1))).toEqual([`append after ${String(last)}`]);
  });

  it('that cannot be read looks again when the next heartbeat is answered', () => {
    begun(heartbeatAnswered());
    expect(begun({ type: 'fetched', peer: peer('c'), entries: undefined })).toEqual([]);
    expect(progress()).toMatchObject({ mode: 'probe', probing: true });
    cluster.run(100);
    expect(begun(heartbeatAnswered())).toEqual([`fetch from ${String(last + 1)}`]);
  });

  it('that turns out to have some of them sends those no more', () => {
    begun(heartbeatAnswered());
    // Late answers to what was sent before the connection broke.
    expect(begun(appendAnswered(last))).toEqual([]);
    expect(begun(appendAnswered(last + 3))).toEqual([]);
    expect(begun(fetched(last + 1))).toEqual([]);
    cluster.run(100);
    expect(begun(heartbeatAnswered())).toEqual([`fetch from ${String(last + 4)}`]);
  });

  it('and is deposed meanwhile sends nothing', () => {
    begun(heartbeatAnswered());
    begun({ type: 'resign', now: leader.now, wakeSuccessor: false });
    expect(step(leader, fetched(last + 1))).toEqual([]);
  });
});

describe('a report that comes too late', () => {
  const failed: Event = { type: 'snapshotSendFailed', peer: peer('b') };

  it('of a snapshot that could not be offered does not slow down who has caught up since', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    expect(step(cluster.state('a'), failed)).toEqual([]);
    expect(cluster.leaderOf('a').progress.get(peer('b'))).toMatchObject({ mode: 'replicate' });
  });

  it.each([failed, { type: 'peerUnreachable', peer: peer('b') } as const])(
    '$type: means nothing to a node that leads no more',
    (event) => {
      const cluster = new CoreCluster('abc');
      expect(step(cluster.state('a'), event)).toEqual([]);
      expect(cluster.state('a').role).toEqual({ type: 'follower' });
    },
  );
});
