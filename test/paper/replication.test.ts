import { describe, expect, it } from '@jest/globals';
import { LogIndex, step, Term } from '../../server/raft/core/index.ts';
import type { Event, SnapshotMeta } from '../../server/raft/core/index.ts';
import {
  CoreCluster,
  diskOf,
  endpoints,
  peer,
  saveSnapshot,
} from '../support/raft/core-cluster.ts';

describe('§5.3 log replication', () => {
  it('an entry is committed once a majority holds it durably', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.isolate('c');
    cluster.node('b').diskIsFast = false;
    const before = cluster.state('a').commitIndex;
    cluster.propose('a', 'x');
    cluster.settle();
    expect(cluster.state('a').commitIndex).toBe(before);
    cluster.flushDisk('b');
    cluster.settle();
    expect(cluster.committed('a')).toEqual(['x']);
  });

  it("getShouldBeOkWhenDiskThreadStucks: two followers commit an entry while the leader's disk is stalled", () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.node('a').diskIsFast = false;
    cluster.propose('a', 'x');
    cluster.settle();
    expect(cluster.state('a').commitIndex).toBe(3);
  });

  it('a follower whose log diverged is overwritten in few round trips', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.isolate('a');
    for (let i = 0; i < 50; i++) cluster.propose('a', `lost ${String(i)}`);
    cluster.settle();
    cluster.now += 3_000;
    cluster.tick('a');
    cluster.elect('b');
    for (let i = 0; i < 20; i++) cluster.propose('b', `kept ${String(i)}`);
    cluster.settle();
    let rejections = 0;
    cluster.deliver = (message) => {
      if (message.type === 'appendResponse' && !message.outcome.accepted) rejections++;
      return true;
    };
    cluster.run(1_000);
    expect(cluster.committed('a')).toEqual(cluster.committed('b'));
    expect(cluster.committed('a')).toHaveLength(20);
    expect(rejections).toBeLessThanOrEqual(3);
  });

  it('logs converge despite lost, duplicated and reordered messages', () => {
    const cluster = new CoreCluster('abc', { seed: 7 });
    cluster.elect('a');
    let count = 0;
    cluster.deliver = (message) => {
      count++;
      if (count % 5 === 0) return false;
      if (count % 7 === 0) cluster.messages.push(message);
      if (count % 3 === 0) cluster.messages.reverse();
      return true;
    };
    for (let i = 0; i < 40; i++) {
      const [leader] = cluster.leaders();
      if (leader !== undefined) cluster.propose(leader, String(i));
      cluster.run(50);
    }
    cluster.heal();
    cluster.run(5_000);
    expect(cluster.committed('b')).toEqual(cluster.committed('a'));
    expect(cluster.committed('c')).toEqual(cluster.committed('a'));
    expect(cluster.committed('a').length).toBeGreaterThan(20);
  });

  it('an append below the commit index is acknowledged up to that index and changes nothing', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.propose('a', 'x');
    cluster.settle();
    cluster.run(200);
    const { commitIndex, log } = cluster.state('b');
    const lastId = log.lastId();
    const outcomes: unknown[] = [];
    cluster.deliver = (message) => {
      if (message.type === 'appendResponse') outcomes.push(message.outcome);
      return false;
    };
    cluster.event('b', {
      type: 'message',
      now: cluster.state('b').now,
      message: {
        type: 'appendRequest',
        term: cluster.state('b').hardState.term,
        from: peer('a'),
        fromIncarnation: diskOf('a'),
        to: peer('b'),
        toIncarnation: diskOf('b'),
        previous: { term: Term(0), index: LogIndex(0) },
        entries: [
          {
            kind: 'data',
            id: { term: lastId.term, index: LogIndex(1) },
            data: new Uint8Array([1]),
          },
        ],
        commitIndex,
      },
    });
    cluster.settle();
    expect(outcomes).toEqual([{ accepted: true, matchIndex: commitIndex }]);
    expect(cluster.state('b').log.lastId()).toEqual(lastId);
  });

  it('a second leader of the same term is rejected', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const { term } = cluster.state('b').hardState;
    cluster.receive({
      type: 'appendRequest',
      term,
      from: peer('c'),
      fromIncarnation: diskOf('c'),
      to: peer('b'),
      toIncarnation: diskOf('b'),
      previous: cluster.state('b').log.lastId(),
      entries: [],
      commitIndex: LogIndex(0),
    });
    expect(cluster.state('b').leader).toBe(peer('a'));
    const response = cluster.messages.at(-1);
    expect(response).toMatchObject({ to: peer('c'), outcome: { accepted: false } });
  });
});

describe('§5.4.2 committing entries from earlier terms', () => {
  it("a leader never commits an older term's entry by counting (figure 8)", () => {
    const oneByOne = { inFlightEntriesMax: 1, appendBytesMax: 1 };
    const cluster = new CoreCluster('abc', { core: oneByOne });
    cluster.elect('a');
    cluster.isolate('a');
    cluster.propose('a', 'old');
    cluster.settle();
    const oldIndex = cluster.state('a').log.lastIndex();
    // a restarts and is elected again. b receives the old entry, but none of the new term yet.
    cluster.restart('a');
    let held = true;
    cluster.deliver = (message) => {
      if (message.from === peer('c') || message.to === peer('c')) return false;
      const ofNewTerm =
        message.type === 'appendRequest' && message.entries.some(({ id }) => id.index > oldIndex);
      const next = message.to === peer('b') && cluster.state('b').log.lastIndex() >= oldIndex;
      return !(held && ofNewTerm && next);
    };
    cluster.elect('a');
    cluster.run(300);
    expect(cluster.leaderOf('a').progress.get(peer('b'))?.matchIndex).toBe(oldIndex);
    expect(cluster.state('a').commitIndex).toBeLessThan(oldIndex);
    held = false;
    cluster.run(500);
    expect(cluster.committed('a')).toEqual(['old']);
  });
});

describe('§7 log compaction', () => {
  it('a follower that needs compacted entries receives a snapshot, then the remaining entries', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.isolate('c');
    for (let i = 0; i < 10; i++) cluster.propose('a', String(i));
    cluster.settle();
    saveSnapshot(cluster, 'a');
    for (let i = 10; i < 20; i++) cluster.propose('a', String(i));
    cluster.settle();
    // The log is compacted only up to the previous snapshot, so the second one drops entries.
    saveSnapshot(cluster, 'a');
    expect(cluster.state('a').log.firstIndex()).toBe(13);
    cluster.propose('a', 'after');
    cluster.heal();
    cluster.run(3_000);
    expect(cluster.state('c').snapshot?.lastIncluded.index).toBe(22);
    expect(cluster.state('c').log.lastId()).toEqual(cluster.state('a').log.lastId());
    expect(cluster.state('c').commitIndex).toBe(cluster.state('a').commitIndex);
  });
});

describe('§7: appends in flight and compaction', () => {
  it('a snapshot that matches the log of a follower preserves the entries after it', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    for (const text of ['x', 'y', 'z']) cluster.propose('a', text);
    cluster.settle();
    saveSnapshot(cluster, 'a');
    const { snapshot: meta, hardState } = cluster.state('a');
    if (meta === undefined) throw new Error('no snapshot was saved');
    cluster.deliver = ({ type }) => type !== 'heartbeatRequest';
    const { term, index } = cluster.state('c').log.lastId();
    const commitBefore = cluster.state('c').commitIndex;
    const route = { from: peer('a'), to: peer('c'), toIncarnation: diskOf('c') };
    const lastIncluded = { term, index: LogIndex(index - 1) };
    cluster.receive({
      type: 'installSnapshotRequest',
      term: hardState.term,
      fromIncarnation: diskOf('a'),
      ...route,
      meta: { ...meta, lastIncluded },
      copyId: 'copy',
    });
    cluster.settle();
    expect(commitBefore).toBeLessThan(lastIncluded.index);
    expect(cluster.state('c').commitIndex).toBe(lastIncluded.index);
    expect(cluster.state('c').log.lastId()).toEqual({ term, index });
    expect(cluster.node('c').disk.entries.map(({ id }) => id.index)).toEqual([index]);
  });

  it('a follower whose appends were lost before they were compacted gets a snapshot', () => {
    const cluster = new CoreCluster('abc', { core: { inFlightEntriesMax: 4 } });
    cluster.elect('a');
    cluster.run(300);
    const losesAppends = (id: string): void => {
      cluster.deliver = (message) => message.to !== peer(id) || message.type !== 'appendRequest';
    };
    losesAppends('c');
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 10; i++) cluster.propose('a', String(i));
      cluster.settle();
      saveSnapshot(cluster, 'a');
    }
    const behind = cluster.leaderOf('a').progress.get(peer('c'));
    expect(behind?.nextIndex).toBeLessThan(cluster.state('a').log.firstIndex());
    cluster.heal();
    cluster.run(3_000);
    expect(cluster.state('c').commitIndex).toBe(cluster.state('a').commitIndex);
  });
});

describe('§7: snapshot offers', () => {
  it('retryRequest, retryInstallSnapshot: ignores a duplicate offer, prefers a newer one and retries after a failure', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const { hardState, configurations } = cluster.state('a');
    const { index: configurationIndex, ...configuration } = configurations.latest();
    const metaAt = (index: number): SnapshotMeta => ({
      lastIncluded: { index: LogIndex(index), term: hardState.term },
      configuration,
      configurationIndex,
    });
    const follower = cluster.state('c');
    /** Returns the downloads and installs that an event starts on the follower. */
    const started = (event: Event): readonly string[] =>
      step(follower, event).flatMap((effect) =>
        effect.type === 'downloadSnapshot' || effect.type === 'install'
          ? [`${effect.type} ${String(effect.meta.lastIncluded.index)}`]
          : [],
      );
    const offer = (index: number): Event => ({
      type: 'message',
      now: follower.now,
      message: {
        type: 'installSnapshotRequest',
        term: hardState.term,
        ...endpoints('a', 'c'),
        meta: metaAt(index),
        copyId: 'copy',
      },
    });
    expect(started(offer(10))).toEqual(['downloadSnapshot 10']);
    expect(started(offer(10))).toEqual([]);
    expect(started(offer(12))).toEqual(['downloadSnapshot 12']);
    expect(started({ type: 'snapshotDownloaded', meta: metaAt(10), copyId: 'copy' })).toEqual([]);
    expect(started({ type: 'snapshotDownloadFailed', meta: metaAt(12), copyId: 'copy' })).toEqual(
      [],
    );
    expect(started(offer(12))).toEqual(['downloadSnapshot 12']);
    expect(started({ type: 'snapshotDownloaded', meta: metaAt(12), copyId: 'copy' })).toEqual([
      'install 12',
    ]);
  });
});

describe('§7 and dissertation §4.2.1: a new member and a compacted log', () => {
  it('a new member receives a snapshot when the log no longer starts at 1', () => {
    const cluster = new CoreCluster('abc', { joining: ['d'] });
    cluster.elect('a');
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 10; i++) cluster.propose('a', String(i));
      cluster.settle();
      saveSnapshot(cluster, 'a');
    }
    expect(cluster.state('a').log.firstIndex()).toBeGreaterThan(1);
    const requestId = cluster.change('a', { target: { type: 'addVoter', peer: peer('d') } });
    cluster.run(3_000);
    expect(cluster.results.get(requestId)).toMatchObject({ type: 'done' });
    expect(cluster.state('d').commitIndex).toBe(cluster.state('a').commitIndex);
  });
});

describe('dissertation §6.4 linearizable reads', () => {
  it('a read waits until a majority acknowledges a round that started after it', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const requestId = cluster.read('a');
    expect(cluster.results.get(requestId)).toBeUndefined();
    cluster.settle();
    expect(cluster.results.get(requestId)).toEqual({ type: 'read', index: 2 });
  });

  it('a partitioned, deposed leader serves no read', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.isolate('a');
    cluster.elect('b');
    cluster.propose('b', 'newer');
    cluster.settle();
    const requestId = cluster.read('a');
    cluster.settle();
    expect(cluster.results.get(requestId)).toBeUndefined();
    cluster.run(2_000);
    expect(cluster.results.get(requestId)).toMatchObject({ type: 'rejected' });
  });

  it('the acknowledgement of an earlier round does not confirm a later read', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const early = cluster.read('a');
    const echoes: unknown[] = [];
    cluster.deliver = (message) => {
      if (message.type === 'heartbeatResponse') echoes.push(message);
      return message.type !== 'heartbeatResponse';
    };
    cluster.settle();
    cluster.isolate('a');
    const late = cluster.read('a');
    cluster.settle();
    cluster.heal();
    for (const echo of echoes) cluster.receive(echo as Parameters<typeof cluster.receive>[0]);
    expect(cluster.results.get(early)).toMatchObject({ type: 'read' });
    expect(cluster.results.get(late)).toBeUndefined();
  });

  it('a lease read is served immediately only while the lease is valid', () => {
    const cluster = new CoreCluster('abc', { core: { leaderLease: true } });
    cluster.elect('a');
    cluster.run(200);
    const quick = cluster.read('a', 'lease');
    expect(cluster.results.get(quick)).toMatchObject({ type: 'read' });
    cluster.isolate('a');
    cluster.now += 990;
    cluster.tick('a');
    cluster.now += 20;
    const late = cluster.read('a', 'lease');
    expect(cluster.results.get(late)).toBeUndefined();
  });

  it('the lease ends as soon as a transfer starts', () => {
    const cluster = new CoreCluster('abc', { core: { leaderLease: true } });
    cluster.elect('a');
    cluster.run(200);
    cluster.transfer('a', 'c');
    const requestId = cluster.read('a', 'lease');
    expect(cluster.results.get(requestId)).toBeUndefined();
  });

  describe('after failed transfers, the lease is blocked until every target acknowledges the abort', () => {
    const leaseAfterFailedTransfers = (targets: string): CoreCluster => {
      const cluster = new CoreCluster('abcd', { core: { leaderLease: true } });
      cluster.elect('a');
      cluster.run(300);
      for (const target of targets) {
        cluster.deliver = ({ type, to }) =>
          type !== 'timeoutNow' && !(type === 'heartbeatRequest' && to === peer('c'));
        cluster.transfer('a', target);
        cluster.run(1_100);
      }
      return cluster;
    };

    it.each([
      ['one target', 'c'],
      ['two targets, of which only the last has acknowledged', 'cb'],
    ])('%s', (_, targets) => {
      const cluster = leaseAfterFailedTransfers(targets);
      const early = cluster.read('a', 'lease');
      expect(cluster.results.get(early)).toBeUndefined();
      cluster.heal();
      cluster.run(200);
      const late = cluster.read('a', 'lease');
      expect(cluster.results.get(late)).toMatchObject({ type: 'read' });
    });

    it('a removed target still blocks the lease, since it may act on its TimeoutNow', () => {
      const cluster = leaseAfterFailedTransfers('c');
      cluster.change('a', { target: { type: 'removeVoter', peer: peer('c') } });
      cluster.run(200);
      const requestId = cluster.read('a', 'lease');
      expect(cluster.results.get(requestId)).toBeUndefined();
    });
  });
});
