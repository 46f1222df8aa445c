import { describe, expect, it } from '@jest/globals';
import type { Message } from '../../server/raft/core/index.ts';
import { createPrng } from '../../server/raft/core/prng.ts';
import type { Progress } from '../../server/raft/core/progress.ts';
import { CoreCluster, endpoints, peer, saveSnapshot } from '../support/raft/core-cluster.ts';

/** Records the messages from leader a to follower b, and drops them while `isUnreachable`. */
class Follower {
  readonly cluster = new CoreCluster('abc');
  isUnreachable = false;
  #sent: Message[] = [];

  constructor() {
    this.cluster.elect('a');
    this.cluster.run(300);
    this.cluster.deliver = ({ to }) => !(this.isUnreachable && to === peer('b'));
    this.cluster.observer = {
      sent: (message) => {
        if (message.to === peer('b')) this.#sent.push(message);
      },
    };
  }

  progress(): Progress {
    const progress = this.cluster.leaderOf('a').progress.get(peer('b'));
    if (progress === undefined) throw new Error('b has no progress');
    return progress;
  }

  /** Returns the number of entries in each append sent to b since the last call. */
  appends(): readonly number[] {
    const sent = this.#sent;
    this.#sent = [];
    return sent.flatMap((one) => (one.type === 'appendRequest' ? [one.entries.length] : []));
  }

  propose(count: number): void {
    for (let i = 0; i < count; i++) this.cluster.propose('a', 'x');
  }

  /** Breaks the connection: messages in flight are lost and the leader returns to probing. */
  disconnect(): void {
    this.isUnreachable = true;
    this.cluster.settle();
    this.cluster.event('a', { type: 'peerUnreachable', peer: peer('b') });
  }

  /** Makes b need entries that the leader has compacted. */
  fallBehind(): void {
    this.isUnreachable = true;
    for (let round = 0; round < 2; round++) {
      this.propose(5);
      this.cluster.run(100);
      saveSnapshot(this.cluster, 'a');
    }
    this.isUnreachable = false;
  }
}

describe('flow control towards a follower (dissertation §10.2.1)', () => {
  it('pipelines entries to a responsive follower without waiting for responses', () => {
    const follower = new Follower();
    follower.propose(3);
    expect(follower.appends()).toEqual([1, 1, 1]);
    expect(follower.progress()).toMatchObject({ mode: 'replicate' });
  });

  it('probes an unreachable follower once per heartbeat response until it accepts an append', () => {
    const follower = new Follower();
    follower.disconnect();
    follower.propose(3);
    follower.cluster.run(500);
    expect(follower.progress()).toMatchObject({ mode: 'probe', probing: true });
    expect(follower.appends()).toEqual([]);
    // Heartbeats get through, appends are lost.
    follower.isUnreachable = false;
    follower.cluster.deliver = ({ type }) => type !== 'appendRequest';
    follower.cluster.run(300);
    expect(follower.appends()).toEqual([3, 3, 3]);
    follower.propose(2);
    expect(follower.appends()).toEqual([]);
    follower.cluster.heal();
    follower.cluster.run(200);
    expect(follower.appends()).toEqual([5]);
    expect(follower.progress()).toMatchObject({ mode: 'replicate', probing: false });
    follower.propose(1);
    expect(follower.appends()).toEqual([1]);
  });

  it('pauses appends until the follower has installed the offered snapshot', () => {
    const follower = new Follower();
    follower.fallBehind();
    follower.cluster.deliver = ({ type }) => type !== 'installSnapshotRequest';
    follower.cluster.run(300);
    expect(follower.progress().mode).toBe('snapshot');
    follower.appends();
    follower.propose(3);
    follower.cluster.run(300);
    expect(follower.appends()).toEqual([]);
    follower.cluster.heal();
    follower.cluster.run(1_500);
    expect(follower.progress().mode).toBe('replicate');
    expect(follower.cluster.state('b').commitIndex).toBe(follower.cluster.state('a').commitIndex);
  });

  it('retries a failed snapshot offer after the next heartbeat', () => {
    const follower = new Follower();
    follower.fallBehind();
    follower.cluster.deliver = ({ type }) => type !== 'installSnapshotRequest';
    follower.cluster.run(300);
    follower.cluster.event('a', { type: 'snapshotSendFailed', peer: peer('b') });
    expect(follower.progress()).toMatchObject({ mode: 'probe', probing: true });
    follower.cluster.heal();
    follower.cluster.run(300);
    expect(follower.progress().mode).toBe('replicate');
  });

  it('resumes appends if the follower acknowledges the entries during a snapshot offer', () => {
    const follower = new Follower();
    follower.fallBehind();
    follower.cluster.deliver = ({ type }) => type !== 'installSnapshotRequest';
    follower.cluster.run(300);
    const { log, hardState } = follower.cluster.state('a');
    const matchIndex = log.lastIndex();
    follower.cluster.receive({
      type: 'appendResponse',
      term: hardState.term,
      ...endpoints('b', 'a'),
      outcome: { accepted: true, matchIndex },
      readonly: false,
    });
    expect(follower.progress()).toMatchObject({ mode: 'replicate', matchIndex });
  });
});

it.each([10, 60, 200])(
  'recovers from a lost append under load within a second at a latency of %i ms',
  (latencyMs) => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    const inTransit: { readonly at: number; readonly message: Message }[] = [];
    let lost = 0;
    cluster.deliver = (message) => {
      if (![message.from, message.to].includes(peer('c'))) return true;
      if (message.type === 'appendRequest' && lost++ === 0) return false;
      inTransit.push({ at: cluster.now + latencyMs, message });
      return false;
    };
    const arrive = (): void => {
      const { deliver } = cluster;
      cluster.deliver = () => true;
      while ((inTransit[0]?.at ?? Infinity) <= cluster.now) {
        for (const { message } of inTransit.splice(0, 1)) cluster.receive(message);
      }
      cluster.deliver = deliver;
    };
    for (let entry = 0; entry < 300; entry++) {
      cluster.propose('a', 'x');
      cluster.run(10);
      arrive();
    }
    expect(cluster.committed('c').length).toBeGreaterThan(200);
  },
);

it('does not resend entries excessively when the network reorders all messages', () => {
  const cluster = new CoreCluster('abc', { core: { appendBytesMax: 1 } });
  cluster.elect('a');
  cluster.run(300);
  cluster.isolate('c');
  for (let entry = 0; entry < 100; entry++) cluster.propose('a', 'x');
  cluster.settle();
  let sent = 0;
  cluster.deliver = ({ type, to }) => {
    if (type === 'appendRequest' && to === peer('c')) sent++;
    return true;
  };
  const random = createPrng(1);
  while (cluster.committed('c').length < 100 && sent < 10_000) {
    cluster.now += 10;
    for (const letter of 'abc') cluster.tick(letter);
    while (cluster.messages.length > 0) {
      const at = Math.floor(random.next() * cluster.messages.length);
      for (const message of cluster.messages.splice(at, 1)) cluster.receive(message);
    }
  }
  expect(sent).toBeLessThan(2_000);
});
