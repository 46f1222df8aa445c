import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { FIXED_BYTES } from '../../../../../../common/model/memory-plan.ts';
import type { Operation } from '../../../../../../common/counters/operation.ts';
import {
  DONE,
  SEQUENCE_REUSED,
  SESSION_UNKNOWN,
  WINDOW_EXCEEDED,
} from '../../../../../../common/counters/results.ts';
import { encodeRows } from '../../../../../../common/counters/row-writer.ts';
import { CLIENT_WINDOW, MEMBER_WINDOW } from '../../../../../../common/session/window.ts';
import { DEFAULT_SERVICE_LIMITS } from '../../../../../../server/atomic/service/admission/admission.ts';
import {
  encodeCloseSession,
  encodeRegisterSession,
  encodeWrites,
} from '../../../../../../server/atomic/state/command.ts';
import { collectGarbage } from '../../../../../support/collect-garbage.ts';
import {
  StateLog,
  increment,
  type BatchOptions,
} from '../../../../../support/counters/state-log.ts';
import { DEFAULT_KEYSPACE } from '../../../../../../common/model/keyspace.ts';
import { defaultOf, inDefault } from '../../../../../support/counters/default-keyspace.ts';

const { clientSessionsMax, memberSessionsMax } = DEFAULT_SERVICE_LIMITS;
const ADD = increment('a');
const adds = (count: number): Operation[] => Array.from({ length: count }, () => ADD);
/** V8 may also free compiled code between two measurements. */
const HEAP_NOISE_BYTES = 300_000;
const FULL_WINDOW = {
  client: encodeRows(adds(CLIENT_WINDOW)),
  member: encodeRows(adds(MEMBER_WINDOW)),
};

/** A registered session. */
class Sender {
  readonly #log: StateLog;
  readonly #kind: 'client' | 'member';
  readonly sessionId: number;

  constructor(log: StateLog, kind: 'client' | 'member' = 'client', sessionsMax?: number) {
    this.#log = log;
    this.#kind = kind;
    const isMember = kind === 'member';
    sessionsMax ??= isMember ? memberSessionsMax : clientSessionsMax;
    this.sessionId = log.register({ isMember, sessionsMax });
  }

  /** Returns the values of the operations, or the status with which the batch was rejected. */
  send(sequence: number, operations = [ADD], more: BatchOptions & { lowestPending?: number } = {}) {
    const { lowestPending = 1, ...options } = more;
    const writeId = { sessionId: this.sessionId, sequence, lowestPending };
    const results = this.#log.write(operations, { ...options, writeId });
    const status = results[0]?.status;
    return status === DONE ? results.map(({ value }) => value) : status;
  }

  fillWindow(): this {
    const writeId = { sessionId: this.sessionId, sequence: 1, lowestPending: 1 };
    this.#log.apply(encodeWrites(0, inDefault([{ rows: FULL_WINDOW[this.#kind], writeId }])));
    return this;
  }

  get isOpen(): boolean {
    return defaultOf(this.#log.state)
      .sessions.freeze()
      .some(({ id }) => id === this.sessionId);
  }
}

function newLog(): StateLog {
  return new StateLog().configure();
}

function expectNoEffect(log: StateLog, send: () => unknown, status: number): void {
  const hash = log.state.hash();
  expect(send()).toBe(status);
  expect(log.state.hash()).toBe(hash);
}

describe('a numbered write', () => {
  it('is executed once in any order, and a retry gets the stored result', () => {
    const sender = new Sender(newLog());
    expect(sender.send(4)).toEqual([1n]);
    expect(sender.send(1)).toEqual([2n]);
    expect(sender.send(2, adds(2))).toEqual([3n, 4n]);
    expect([sender.send(1), sender.send(2, adds(2)), sender.send(4)]).toEqual([
      [2n],
      [3n, 4n],
      [1n],
    ]);
    expect(sender.send(5)).toEqual([5n]);
  });

  it('is rejected in an unknown or closed session', () => {
    const log = newLog();
    const sender = new Sender(log);
    sender.send(1);
    log.apply(encodeCloseSession(DEFAULT_KEYSPACE, sender.sessionId));
    expectNoEffect(log, () => sender.send(2), SESSION_UNKNOWN);
    expect(log.state.usage()).toMatchObject({ sessions: 0, sessionBytes: 0 });
  });

  it('is never executed again after it was acknowledged, even in part', () => {
    const log = newLog();
    const sender = new Sender(log);
    sender.send(1, adds(3));
    sender.send(4, [ADD], { lowestPending: 2 });
    expect(defaultOf(log.state).sessions.digest.clients.results).toBe(1);
    expectNoEffect(log, () => sender.send(1, adds(3)), SESSION_UNKNOWN);
    expectNoEffect(log, () => sender.send(3), SESSION_UNKNOWN);
  });

  it.each<[string, number, Operation[], BatchOptions & { lowestPending?: number }]>([
    ['another key', 3, [ADD, increment('b')], { requestId: 'r' }],
    ['another delta', 3, [ADD, { type: 'add', key: 'a', delta: 2n }], { requestId: 'r' }],
    ['a transaction', 3, adds(2), { requestId: 'r', transaction: true }],
    ['another request ID', 3, adds(2), { requestId: 's' }],
    ['no request ID', 3, adds(2), {}],
    ['fewer operations', 3, adds(1), { requestId: 'r' }],
    ['more operations', 3, adds(3), { requestId: 'r' }],
    ['an earlier start', 2, adds(2), { requestId: 'r' }],
    ['a later start', 4, adds(2), { requestId: 'r', lowestPending: 4 }],
    ['numbers on both sides', 2, adds(4), {}],
  ])('is rejected if it reuses numbers with %s', (_, sequence, operations, options) => {
    const log = newLog();
    const sender = new Sender(log);
    sender.send(3, adds(2), { requestId: 'r' });
    expectNoEffect(log, () => sender.send(sequence, operations, options), SEQUENCE_REUSED);
    expect(sender.send(3, adds(2), { requestId: 'r' })).toEqual([1n, 2n]);
  });

  it('changes the state hash, and so does its retry', () => {
    const log = newLog();
    const hashes = [log.state.hash()];
    const sender = new Sender(log);
    for (let step = 0; step < 3; step++) {
      hashes.push(log.state.hash());
      sender.send(1);
    }
    expect(new Set(hashes).size).toBe(4);
  });

  it('keeps its result through reordering, acknowledgements and snapshots', async () => {
    const step = fc.record({
      count: fc.integer({ min: 1, max: 40 }),
      pick: fc.nat(),
      action: fc.nat(9),
    });
    const start = fc.constantFrom(1, 2 ** 31 - 50, 2 ** 32 - 50, 2 ** 53 - 10_000);
    const steps = fc.array(step, { minLength: 30, maxLength: 120 });
    const property = fc.property(start, steps, async (first, plan) => {
      const log = newLog();
      const sender = new Sender(log);
      const pending: { sequence: number; count: number; values?: unknown }[] = [];
      let sequence = first;
      let total = 0;
      for (const { count, pick, action } of plan) {
        pending.push({ sequence, count });
        sequence += count;
        const batch = pending[pick % pending.length] ?? { sequence, count };
        batch.values ??= adds(batch.count).map(() => BigInt(++total));
        const [hash, snapshot] = [log.state.hash(), defaultOf(log.state).sessions.freeze()];
        const before = snapshot.map(({ results }) => results.slice());
        const lowestPending = pending[0]?.sequence ?? 1;
        expect(sender.send(batch.sequence, adds(batch.count), { lowestPending })).toEqual(
          batch.values,
        );
        expect(log.state.hash()).not.toBe(hash);
        expect(snapshot.map(({ results }) => results)).toEqual(before);
        if (action < 4) pending.splice(0, action + 1);
      }
      await log.restart();
      expect(await log.machine.verify()).toBe(true);
    });
    await fc.assert(property, { numRuns: 10 });
  });
});

describe.each([
  ['client', CLIENT_WINDOW],
  ['member', MEMBER_WINDOW],
] as const)("a %s's window", (kind, window) => {
  it('ends at a fixed distance from the lowest pending number', () => {
    const log = newLog();
    const sender = new Sender(log, kind);
    expectNoEffect(log, () => sender.send(window, adds(2)), WINDOW_EXCEEDED);
    expectNoEffect(
      log,
      () => sender.send(2 ** 32 + 2, [ADD], { lowestPending: 2 }),
      WINDOW_EXCEEDED,
    );
    expect(sender.send(window)).toEqual([1n]);
    expectNoEffect(log, () => sender.send(window + 1), WINDOW_EXCEEDED);
    expect(sender.send(window + 1, [ADD], { lowestPending: 2 })).toEqual([2n]);
    expect(sender.send(window + 1)).toEqual([2n]);
  });

  it('admits one larger batch and its retry, but no other until that is acknowledged', () => {
    const sender = new Sender(newLog(), kind);
    const send = () => sender.send(5, adds(window + 1), { lowestPending: 5 });
    expect(send()).toHaveProperty(String(window), BigInt(window + 1));
    expect(send()).toHaveProperty(String(window), BigInt(window + 1));
    expect(sender.send(window + 6)).toBe(WINDOW_EXCEEDED);
    expect(sender.send(window + 6, [ADD], { lowestPending: window + 6 })).toHaveLength(1);
  });
});

describe('the session table', () => {
  it('keeps a session whose ID is registered again', () => {
    const log = newLog();
    const sender = new Sender(log);
    sender.send(1);
    const hash = log.state.hash();
    const proposal = { applied: false };
    log.apply(
      encodeRegisterSession(DEFAULT_KEYSPACE, {
        sessionId: sender.sessionId,
        isMember: true,
        sessionsMax: 1,
      }),
      proposal,
    );
    expect(proposal).toEqual({ applied: true, registration: 'idTaken' });
    expect(log.state.hash()).toBe(hash);
  });

  it('evicts the least recently used session of the same kind, also after a snapshot', async () => {
    const log = newLog();
    const member = new Sender(log, 'member', 1);
    const [first, second] = [new Sender(log, 'client', 2), new Sender(log, 'client', 2)];
    first.send(1);
    await log.restart();
    const third = new Sender(log, 'client', 2);
    const senders = [member, first, second, third];
    expect(senders.map(({ isOpen }) => isOpen)).toEqual([true, true, false, true]);
    senders.push(new Sender(log, 'member', 1));
    expect(senders.map(({ isOpen }) => isOpen)).toEqual([false, true, false, true, true]);
  });

  it('lets clients with full windows evict neither members nor small sessions', () => {
    const log = newLog();
    const [member, modest] = [new Sender(log, 'member').fillWindow(), new Sender(log)];
    const first = modest.send(1, adds(32));
    const greedy = Array.from({ length: 50 }, () => new Sender(log).fillWindow());
    expect(greedy.map(({ isOpen }) => isOpen)).toEqual(greedy.map((_, at) => at >= 50 - 43));
    expect(member.isOpen).toBe(true);
    expect(modest.send(1, adds(32))).toEqual(first);
  });

  it('keeps seven members with full windows while one of them restarts', () => {
    const log = newLog();
    const idle = new Sender(log, 'member');
    for (let dead = 10; dead < memberSessionsMax; dead++) {
      new Sender(log, 'member').send(1, adds(32));
    }
    const fill = (count: number) =>
      Array.from({ length: count }, () => new Sender(log, 'member').fillWindow());
    const [dead, live] = [fill(2), fill(8)];
    expect(dead.map(({ isOpen }) => isOpen)).toEqual([false, false]);
    expect([idle, ...live].every(({ isOpen }) => isOpen)).toBe(true);
    expect(log.state.usage().sessionBytes).toBeLessThanOrEqual(FIXED_BYTES.memberSessions);
  });

  it.each([
    ['many sessions with one result', 4_096, 1, 0],
    ['sessions that never acknowledge their single writes', 10, CLIENT_WINDOW + 100, 0],
    ['sessions that have acknowledged a part of their results', 200, 1_000, 90],
    ['sessions that have acknowledged all but one result', 1_000, 200, 199],
  ])('needs no more memory than its logical size for %s', (_, sessions, writes, acknowledged) => {
    const rows = encodeRows([ADD]);
    const fill = (log: StateLog): void => {
      for (let left = sessions; left > 0; left--) {
        const { sessionId } = new Sender(log);
        const batches = Array.from({ length: writes }, (_, at) => {
          const lowestPending = at === writes - 1 ? acknowledged + 1 : 1;
          return { rows, writeId: { sessionId, sequence: at + 1, lowestPending } };
        });
        log.apply(encodeWrites(0, inDefault(batches)));
      }
    };
    const measure = () => {
      const log = newLog();
      fill(log);
      const { sessionBytes } = log.state.usage();
      const withSessions = usedBytes();
      log.machine = newLog().machine;
      return { sessionBytes, freedBytes: withSessions - usedBytes() };
    };
    const first = measure();
    // What earlier tests left in the heap can be freed along with the sessions, but only once.
    const { sessionBytes, freedBytes } = first.freedBytes > first.sessionBytes ? measure() : first;
    expect(sessionBytes).toBeLessThanOrEqual(FIXED_BYTES.clientSessions);
    expect(freedBytes).toBeLessThanOrEqual(sessionBytes + HEAP_NOISE_BYTES);
    expect(freedBytes).toBeGreaterThan(sessionBytes / 4);
  });
});

/** Returns the size of the live objects and of their buffers. */
function usedBytes(): number {
  // The second collection waits until the buffers that the first one found are freed.
  collectGarbage();
  collectGarbage();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
