import { describe, expect, it } from '@jest/globals';
import {
  LogIndex,
  MemoryStorage,
  type Effect,
  type Message,
} from '../../server/raft/core/index.ts';
import { isRegressed } from '../../server/raft/core/progress.ts';
import { progressOf } from '../../server/raft/core/state.ts';
import { CoreCluster, peer, saveSnapshot } from '../support/raft/core-cluster.ts';

/** A cluster of a, b and c that records its alarms and isolates a node with a conflict. */
class WatchedCluster extends CoreCluster {
  readonly alarms: string[] = [];

  constructor() {
    super('abc');
    const effect = (letter: string, { type }: Effect): void => {
      if (type === 'logRegressed' || type === 'historyConflict') {
        this.alarms.push(`${letter} ${type}`);
      }
      if (type === 'historyConflict') this.isolate(letter);
    };
    this.observer = { effect };
    this.elect('a');
    this.write('a', 2);
  }

  write(letter: string, entries: number): void {
    for (let done = 0; done < entries; done++) this.propose(letter, `by ${letter}`);
    this.run(300);
  }

  copyOf(letter: string): MemoryStorage {
    const { entries, hardState } = this.node(letter).disk;
    return new MemoryStorage({ entries, hardState });
  }

  /** Drops the whole log of a node from memory, as two snapshots in a row do. */
  compact(letter: string): void {
    saveSnapshot(this, letter);
    this.write(letter, 1);
    saveSnapshot(this, letter);
  }

  /** Stops a node cleanly and returns a function that restarts it with its commit index. */
  stop(letter: string): () => void {
    const { state, disk } = this.node(letter);
    const log = { ...disk.recovered().log, committedIndex: state.commitIndex };
    this.crash(letter);
    return () => this.restart(letter, { log });
  }
}

describe('a follower whose disk is replaced by an older copy', () => {
  it.each(['entries', 'a snapshot'])('is reported and repaired by %s', (means) => {
    const cluster = new WatchedCluster();
    const disk = cluster.copyOf('b');
    cluster.write('a', 10);
    if (means === 'a snapshot') cluster.compact('a');
    cluster.start('b', { disk });
    cluster.run(500);
    expect(cluster.alarms).toEqual(['b logRegressed', 'a logRegressed']);
    expect(cluster.state('b').commitIndex).toBe(cluster.state('a').commitIndex);
    expect(cluster.state('b').lostEntry).toBeUndefined();
    expect(isRegressed(progressOf(cluster.leaderOf('a'), peer('b')))).toBe(false);
  });

  it('does not commit the entries of a deposed leader that the copy still holds', () => {
    const cluster = new WatchedCluster();
    cluster.isolate('a');
    cluster.write('a', 10);
    const disk = cluster.copyOf('a');
    cluster.elect('b');
    cluster.heal();
    cluster.write('b', 3);
    cluster.start('a', { disk });
    cluster.run(500);
    expect(cluster.committed('a')).toEqual(cluster.committed('b'));
    expect(cluster.alarms).toEqual(['a logRegressed', 'b logRegressed']);
  });

  it('is no transfer target, and elects no member that lacks the lost entries', () => {
    const cluster = new WatchedCluster();
    const disk = cluster.copyOf('b');
    cluster.isolate('c');
    cluster.write('a', 10);
    cluster.start('b', { disk });
    cluster.deliver = ({ type }) => type !== 'appendRequest';
    cluster.run(300);
    const transfer = cluster.results.get(cluster.transfer('a', 'b'));
    expect(transfer).toMatchObject({ type: 'rejected', rejection: { code: 'EBUSY' } });
    cluster.crash('a');
    cluster.heal();
    cluster.run(10_000);
    expect(cluster.leaders()).toEqual([]);
    cluster.restart('a');
    cluster.run(10_000);
    expect(cluster.committed('b')).toHaveLength(12);
  });

  it('is reported once, although every message is delivered again in reverse order', () => {
    const cluster = new WatchedCluster();
    const sent: Message[] = [];
    cluster.observer = { ...cluster.observer, sent: (message) => sent.push(message) };
    const disk = cluster.copyOf('b');
    cluster.write('a', 10);
    cluster.start('b', { disk });
    cluster.write('a', 10);
    cluster.messages.push(...sent.toReversed());
    cluster.run(500);
    expect(cluster.alarms).toEqual(['b logRegressed', 'a logRegressed']);
  });
});

describe('the intact member, after an older copy has formed a majority with a lagging one', () => {
  /** Returns the cluster with b as the leader of a history that lacks ten entries of a. */
  function forked({ inSameTerm = false } = {}): [WatchedCluster, () => void] {
    const cluster = new WatchedCluster();
    const disk = cluster.copyOf('b');
    cluster.crash('c');
    if (inSameTerm) {
      cluster.restart('a');
      cluster.elect('a');
    }
    cluster.write('a', 10);
    const restartIntact = cluster.stop('a');
    cluster.start('b', { disk });
    cluster.restart('c');
    cluster.elect('b');
    return [cluster, restartIntact];
  }

  it.each([
    ['is shorter', { entries: 0, isCompacted: false, inSameTerm: false }],
    ['is longer', { entries: 20, isCompacted: false, inSameTerm: false }],
    ['is compacted', { entries: 20, isCompacted: true, inSameTerm: false }],
    ['is shorter, in the same term', { entries: 0, isCompacted: false, inSameTerm: true }],
    ['is longer, in the same term', { entries: 20, isCompacted: false, inSameTerm: true }],
    ['is compacted, in the same term', { entries: 20, isCompacted: true, inSameTerm: true }],
  ])('keeps its entries if the other history %s', (_, { entries, isCompacted, inSameTerm }) => {
    const [cluster, restartIntact] = forked({ inSameTerm });
    cluster.write('b', entries);
    if (isCompacted) cluster.compact('b');
    restartIntact();
    const before = [...cluster.node('a').disk.entries];
    cluster.run(500);
    expect(cluster.alarms).toEqual(['a historyConflict']);
    expect(cluster.node('a').disk.entries).toEqual(before);
    expect(progressOf(cluster.leaderOf('b'), peer('a')).matchIndex).toBe(LogIndex(0));
  });

  it.each([false, true])('keeps its entries after later terms (same term: %s)', (inSameTerm) => {
    const [cluster, restartIntact] = forked({ inSameTerm });
    cluster.write('b', 20);
    cluster.transfer('b', 'c');
    cluster.run(300);
    cluster.compact('c');
    restartIntact();
    const before = [...cluster.node('a').disk.entries];
    cluster.run(500);
    expect(cluster.alarms).toEqual(['a historyConflict']);
    expect(cluster.node('a').disk.entries).toEqual(before);
  });

  it('rejects the first probe of a new leader whose log ends with the same term and index', () => {
    const [cluster, restartIntact] = forked({ inSameTerm: true });
    cluster.write('b', 10);
    restartIntact();
    expect(cluster.state('a').log.lastId()).toEqual(cluster.state('b').log.lastId());
    const before = [...cluster.node('a').disk.entries];
    cluster.transfer('b', 'c');
    cluster.settle();
    expect(cluster.leaders()).toEqual(['c']);
    expect(cluster.alarms).toEqual(['a historyConflict']);
    expect(cluster.node('a').disk.entries).toEqual(before);
  });

  it('is detected by a leader of the same term that no longer probes it', () => {
    const [cluster, restartIntact] = forked({ inSameTerm: true });
    cluster.start('a');
    cluster.write('b', 3);
    restartIntact();
    cluster.run(500);
    expect(cluster.alarms).toEqual(['a historyConflict']);
  });

  it('steps down and keeps its entries if it still leads the same term', () => {
    const cluster = new WatchedCluster();
    const copies = { b: cluster.copyOf('b'), c: cluster.copyOf('c') };
    cluster.restart('a');
    cluster.elect('a');
    cluster.write('a', 10);
    cluster.isolate('a');
    for (const [letter, disk] of Object.entries(copies)) cluster.start(letter, { disk });
    cluster.elect('b');
    expect(cluster.leaders()).toEqual(['a', 'b']);
    expect(cluster.state('a').hardState.term).toBe(cluster.state('b').hardState.term);
    const before = [...cluster.node('a').disk.entries];
    cluster.heal();
    // As after a pause of its process, it gets responses before it checks its quorum.
    cluster.read('a');
    cluster.settle();
    cluster.run(5_000);
    expect(cluster.leaders()).toEqual(['b']);
    expect(cluster.alarms).toEqual(['a historyConflict']);
    expect(cluster.node('a').disk.entries).toEqual(before);
  });

  it.each(['entries', 'a snapshot'])(
    'rejects %s from a leader that has not noticed the conflict',
    (means) => {
      const [cluster, restartIntact] = forked();
      cluster.write('b', 20);
      if (means === 'a snapshot') cluster.compact('b');
      restartIntact();
      const before = [...cluster.node('a').disk.entries];
      cluster.deliver = (message) => {
        // The leader would find the conflict in this field, and only the follower's check is tested.
        if (message.type === 'heartbeatResponse') Reflect.deleteProperty(message, 'committed');
        return true;
      };
      cluster.run(500);
      expect(cluster.alarms).toEqual(['a historyConflict']);
      expect(cluster.node('a').disk.entries).toEqual(before);
    },
  );
});

describe('a member that is left over from before its group was created again', () => {
  it.each(['entries', 'a snapshot'])('rejects %s of a history with the same terms', (means) => {
    const leftOver = new WatchedCluster().copyOf('a');
    const cluster = new WatchedCluster();
    cluster.crash('a');
    for (const letter of 'bc') cluster.start(letter);
    cluster.elect('b');
    cluster.write('b', 5);
    cluster.restart('b');
    cluster.elect('c');
    if (means === 'a snapshot') cluster.compact('c');
    const before = [...leftOver.entries];
    const log = { ...leftOver.recovered().log, committedIndex: LogIndex(before.length) };
    cluster.start('a', { disk: leftOver, log });
    cluster.run(500);
    expect(cluster.alarms).toEqual(['a historyConflict']);
    expect(leftOver.entries).toEqual(before);
  });
});
