import { describe, expect, it } from '@jest/globals';
import {
  LogIndex,
  step,
  Term,
  type Effect,
  type Event,
  type SnapshotMeta,
} from '../../server/raft/core/index.ts';
import { CoreCluster, endpoints, saveSnapshot } from '../support/raft/core-cluster.ts';

/** Passes snapshot events and messages directly to c, a follower of a. */
class Receiver {
  readonly cluster = new CoreCluster('abc');
  readonly state;

  constructor() {
    this.cluster.elect('a');
    this.cluster.run(300);
    this.state = this.cluster.state('c');
  }

  metaAt(index: number): SnapshotMeta {
    const { index: configurationIndex, ...configuration } = this.state.configurations.latest();
    const lastIncluded = { index: LogIndex(index), term: this.state.hardState.term };
    return { lastIncluded, configuration, configurationIndex };
  }

  /** Returns the effects without performing them. */
  step(event: Event): readonly Effect[] {
    return step(this.state, event);
  }

  offer(index: number, term = this.state.hardState.term): readonly Effect[] {
    const message = {
      type: 'installSnapshotRequest' as const,
      term,
      ...endpoints('a', 'c'),
      meta: this.metaAt(index),
      copyId: 'copy',
    };
    return this.step({ type: 'message', now: this.state.now, message });
  }
}

const responsesIn = (effects: readonly Effect[]): readonly object[] =>
  effects.flatMap((effect) => ('thenSend' in effect ? effect.thenSend : []));

const kindsOf = (effects: readonly Effect[]): readonly string[] => effects.map(({ type }) => type);

describe('§7: a follower that is offered a snapshot', () => {
  it('reports its commit index and downloads nothing if it does not need the snapshot', () => {
    const receiver = new Receiver();
    const { commitIndex } = receiver.state;
    const effects = receiver.offer(commitIndex);
    expect(kindsOf(effects)).toEqual(['persist']);
    expect(responsesIn(effects)).toMatchObject([{ accepted: true, matchIndex: commitIndex }]);
  });

  it('rejects an offer from an earlier term and responds with the current term', () => {
    const receiver = new Receiver();
    const { term } = receiver.state.hardState;
    const effects = receiver.offer(99, Term(term - 1));
    expect(kindsOf(effects)).toEqual(['persist']);
    expect(responsesIn(effects)).toMatchObject([{ accepted: false, term }]);
  });

  it('continues with a newer offer when the download of an older one fails', () => {
    const receiver = new Receiver();
    receiver.offer(10);
    receiver.offer(12);
    receiver.step({ type: 'snapshotDownloadFailed', meta: receiver.metaAt(10), copyId: 'copy' });
    const effects = receiver.step({
      type: 'snapshotDownloaded',
      meta: receiver.metaAt(12),
      copyId: 'copy',
    });
    expect(kindsOf(effects)).toContain('install');
  });

  it('does not install a snapshot that its commit index reached during the download', () => {
    const receiver = new Receiver();
    const { cluster, state } = receiver;
    const index = state.commitIndex + 1;
    receiver.offer(index);
    cluster.propose('a', 'x');
    cluster.run(300);
    expect(state.commitIndex).toBe(index);
    expect(
      receiver.step({ type: 'snapshotDownloaded', meta: receiver.metaAt(index), copyId: 'copy' }),
    ).toEqual([]);
    expect(cluster.committed('c')).toEqual(['x']);
  });

  it('installs the snapshot without responding if it has lost its leader', () => {
    const receiver = new Receiver();
    const { cluster, state } = receiver;
    receiver.offer(10);
    cluster.isolate('c');
    cluster.run(3_000);
    expect(state.leader).toBeUndefined();
    const effects = receiver.step({
      type: 'snapshotDownloaded',
      meta: receiver.metaAt(10),
      copyId: 'copy',
    });
    expect(kindsOf(effects)).toContain('install');
    expect(responsesIn(effects)).toEqual([]);
    expect(state.commitIndex).toBe(10);
  });
});

describe('§7: a local snapshot', () => {
  it('is ignored if the node already has a newer one', () => {
    const receiver = new Receiver();
    const { cluster, state } = receiver;
    const old = receiver.metaAt(state.commitIndex);
    cluster.propose('a', 'x');
    cluster.run(300);
    saveSnapshot(cluster, 'c');
    const newest = state.snapshot;
    expect(newest?.lastIncluded.index).toBe(old.lastIncluded.index + 1);
    expect(receiver.step({ type: 'snapshotSaved', meta: old })).toEqual([]);
    expect(state.snapshot).toBe(newest);
  });
});
