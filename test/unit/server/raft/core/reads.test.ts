import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import type { RequestId } from '../../../../../server/raft/core/event.ts';
import type { Message } from '../../../../../server/raft/core/message.ts';
import { CoreCluster, letterOf, peer } from '../../../../support/raft/core-cluster.ts';

type Step = 'read' | 'write' | 'wait' | 'deliver' | 'lose' | 'repeat' | 'deliverLast';

const steps = fc.array(
  fc
    .constantFrom<Step>('read', 'read', 'write', 'wait', 'deliver', 'deliver', 'lose', 'repeat')
    .chain((step) => fc.constantFrom<Step>(step, step, step, 'deliverLast')),
  { minLength: 10, maxLength: 120 },
);

type WaitingRead = {
  readonly requestId: RequestId;
  /** The last round that started before the read arrived. */
  readonly roundsBefore: number;
  readonly committedBefore: number;
};

/** Delivers a leader's messages one at a time, following a plan, and checks its read results. */
class ReadRun {
  readonly cluster = new CoreCluster('abc');
  readonly #reads: WaitingRead[] = [];
  /** The highest round that each follower has acknowledged to the leader. */
  readonly #echoed = new Map<string, number>();
  readonly #sentAt = new Map<number, number>();

  constructor() {
    this.cluster.elect('a');
    this.cluster.run(200);
  }

  perform(step: Step): void {
    const { cluster } = this;
    const { messages } = cluster;
    switch (step) {
      case 'read': {
        const roundsBefore = cluster.leaderOf('a').round;
        const committedBefore = cluster.state('a').commitIndex;
        this.#reads.push({ requestId: cluster.read('a'), roundsBefore, committedBefore });
        break;
      }
      case 'write':
        cluster.propose('a', 'x');
        break;
      case 'wait':
        cluster.now += 50;
        cluster.tick('a');
        break;
      case 'deliver':
        this.#receive(messages.shift());
        break;
      case 'deliverLast':
        this.#receive(messages.pop());
        break;
      case 'lose':
        messages.shift();
        break;
      case 'repeat':
        messages.push(...messages.slice(0, 1));
        break;
    }
    this.#checkRounds();
    this.#checkResults();
  }

  /** Stops dropping messages and checks that every read is served. */
  finish(): void {
    this.cluster.run(500);
    for (const { requestId } of this.#reads) {
      expect(this.cluster.results.get(requestId)).toMatchObject({ type: 'read' });
    }
  }

  #receive(message: Message | undefined): void {
    if (message === undefined) return;
    if (message.type === 'heartbeatResponse') {
      const from = letterOf(message.from);
      this.#echoed.set(from, Math.max(this.#echoed.get(from) ?? 0, message.round));
    }
    this.cluster.receive(message);
  }

  /** Checks that a round id always keeps the same send time. */
  #checkRounds(): void {
    for (const { round, sentAt } of this.cluster.leaderOf('a').rounds) {
      expect(this.#sentAt.get(round) ?? sentAt).toBe(sentAt);
      this.#sentAt.set(round, sentAt);
    }
  }

  #checkResults(): void {
    const confirmed = Math.max(...this.#echoed.values(), 0);
    for (const { requestId, roundsBefore, committedBefore } of this.#reads) {
      const result = this.cluster.results.get(requestId);
      if (result === undefined) continue;
      expect(result).toMatchObject({ type: 'read' });
      expect(confirmed).toBeGreaterThan(roundsBefore);
      expect('index' in result && result.index).toBeGreaterThanOrEqual(committedBefore);
    }
  }
}

describe('reads', () => {
  it('are confirmed by a round that started after them, despite lost, duplicated or late messages', async () => {
    await fc.assert(
      fc.property(steps, (plan) => {
        const run = new ReadRun();
        for (const step of plan) run.perform(step);
        run.finish();
      }),
    );
  });

  it('get a new round id each, even when retried', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(200);
    const rounds: number[] = [];
    cluster.deliver = (message) => {
      if (message.type === 'heartbeatRequest' && message.to === peer('b'))
        rounds.push(message.round);
      return false;
    };
    for (let attempt = 0; attempt < 3; attempt++) {
      cluster.read('a');
      cluster.settle();
    }
    expect(rounds).toHaveLength(3);
    expect(new Set(rounds).size).toBe(3);
  });

  it('share the next round when four rounds are outstanding', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(200);
    const before = cluster.leaderOf('a').round;
    const requestIds = Array.from({ length: 100 }, () => cluster.read('a'));
    expect(cluster.leaderOf('a').round).toBe(before + 4);
    cluster.settle();
    expect(cluster.leaderOf('a').round).toBe(before + 5);
    for (const requestId of requestIds) {
      expect(cluster.results.get(requestId)).toMatchObject({ type: 'read' });
    }
  });

  it('wait in a bounded number of rounds while followers do not respond, and none is lost', () => {
    const cluster = new CoreCluster('abc', { core: { electionTimeoutMs: 100_000 } });
    cluster.elect('a');
    cluster.settle();
    cluster.isolate('a');
    const requestIds = [cluster.read('a'), cluster.read('a')];
    for (let beat = 0; beat < 200; beat++) {
      cluster.now += 400;
      cluster.tick('a');
    }
    expect(cluster.leaderOf('a').rounds.length).toBeLessThanOrEqual(64);
    cluster.heal();
    cluster.now += 10_000;
    cluster.tick('a');
    cluster.settle();
    for (const requestId of requestIds) {
      expect(cluster.results.get(requestId)).toMatchObject({ type: 'read' });
    }
  });

  it('in joint consensus need both majorities', () => {
    const cluster = new CoreCluster('abc', { joining: ['d', 'e'] });
    cluster.elect('a');
    cluster.run(300);
    const voters = new Set('ade'.split('').map(peer));
    cluster.change('a', { target: { type: 'changeVoters', voters } });
    const isJoint = (): boolean =>
      cluster.state('a').configurations.latest().configuration.outgoing !== undefined;
    cluster.deliver = ({ to, from }) =>
      !isJoint() || ![to, from].some((id) => 'de'.includes(letterOf(id)));
    cluster.settle();
    expect(isJoint()).toBe(true);
    const requestId = cluster.read('a');
    cluster.settle();
    expect(cluster.results.get(requestId)).toBeUndefined();
    cluster.heal();
    cluster.run(300);
    expect(cluster.results.get(requestId)).toMatchObject({ type: 'read' });
  });

  it('are rejected as not proposed when the leader steps down', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.isolate('a');
    const requestIds = Array.from({ length: 10 }, () => cluster.read('a'));
    cluster.run(1_500);
    const rejection = { code: 'EPERM', outcome: 'notProposed' };
    for (const requestId of requestIds) {
      expect(cluster.results.get(requestId)).toMatchObject({ type: 'rejected', rejection });
    }
  });
});
