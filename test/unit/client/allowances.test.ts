// Allowances on the real state machine, behind a network and a clock that the test controls.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import * as fc from 'fast-check';
import { Allowance } from '../../../client/allowances/allowance.ts';
import { Allowances } from '../../../client/allowances/allowances.ts';
import type { Terms } from '../../../client/allowances/stock.ts';
import { DIALECT, reservationOperations } from '../../../client/api/arguments.ts';
import { AtomicError, type Outcome } from '../../../client/index.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import { settleOperations } from '../../../common/counters/reservations.ts';
import { DONE, type Result } from '../../../common/counters/results.ts';
import { StateLog } from '../../support/counters/state-log.ts';

const key = 'quota';
const PLENTY = 1_000_000_000n;
const WAITING_MAX = 20_000;
/** Longer than an allowance keeps a slice. */
const IDLE_MS = 4_100;
const pass = (ms: number) => jest.advanceTimersByTimeAsync(ms);
const delay = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

beforeEach(() => {
  jest.useFakeTimers({ now: 1, doNotFake: ['nextTick', 'queueMicrotask'] });
});

afterEach(() => {
  jest.useRealTimers();
});

class Network {
  readonly #log = new StateLog().configure();
  /** The amount of each reservation that was made. */
  readonly slices: number[] = [];
  oneWayMs = 1;
  /** Fails each `reserve` after `timeoutMs`. One with an unknown outcome is applied. */
  fault: Outcome | undefined;
  timeoutMs = 100;

  apply(operations: readonly RowOperation[]): Result {
    this.#log.nowMs = Date.now();
    const result = this.#log.write(operations).at(-1);
    if (result === undefined) throw new Error('no result');
    return result;
  }

  value(of = key): number {
    return Number(this.apply([{ type: 'get', key: of }]).value);
  }

  /** Returns the allowances of another process. */
  process(): Allowances {
    return new Allowances({
      waitingMax: WAITING_MAX,
      reserve: async (id, ttlMs, hold) => {
        const { fault: outcome } = this;
        const rows = reservationOperations({ id, ttlMs, keepOnExpiry: true, holds: [hold] });
        if (outcome !== undefined) {
          if (outcome === 'unknown') this.apply(rows);
          await delay(this.timeoutMs);
          throw new AtomicError('timeout', 'no response', { outcome });
        }
        const result = await this.#call(rows);
        if (result.status === DONE) this.slices.push(Number(hold.amount));
        return result;
      },
      settle: (id, amount) => this.#call(settleOperations(id, [amount], DIALECT)),
    });
  }

  allowance(terms: Partial<Terms> = {}, process = this.process()): Allowance {
    return new Allowance(process, { key, max: PLENTY, ...terms });
  }

  async #call(operations: readonly RowOperation[]): Promise<Result> {
    if (this.oneWayMs > 0) await delay(this.oneWayMs);
    const result = this.apply(operations);
    if (this.oneWayMs > 0) await delay(this.oneWayMs);
    return result;
  }
}

/** Lets time pass until the call has ended. */
async function finish<Value>(call: Promise<Value>): Promise<Value> {
  const progress = { isDone: false };
  const end = () => (progress.isDone = true);
  call.then(end, end);
  await pass(0);
  while (!progress.isDone) await pass(1);
  return call;
}

/** Takes 1 until a call is rejected or `count` are admitted, and returns their number. */
async function takeUpTo(quota: Allowance, count: number): Promise<number> {
  let admitted = 0;
  while (admitted < count && (await quota.take())) admitted++;
  return admitted;
}

/** Returns the result of a call that needs no time, or else 'waits'. */
function atOnce(call: Promise<boolean>): Promise<boolean | 'waits'> {
  return Promise.race([call, Promise.resolve('waits' as const)]);
}

/** Returns an allowance that has admitted 1,000 calls and holds more than 10. */
async function holding(network: Network, terms: Partial<Terms> = {}): Promise<Allowance> {
  const quota = network.allowance(terms);
  await finish(takeUpTo(quota, 1_000));
  await pass(10);
  expect(network.value()).toBeGreaterThan(1_010);
  return quota;
}

describe('slices', () => {
  it('grow with the rate, shrink near the limit, and add up to exactly the bound', async () => {
    const network = new Network();
    const quota = network.allowance({ max: 100_000n });
    expect(await finish(takeUpTo(quota, Infinity))).toBe(100_000);
    const { slices } = network;
    expect([slices[0], slices.at(-1), network.value()]).toEqual([1, 1, 100_000]);
    expect(Math.max(...slices)).toBeGreaterThan(5_000);
    expect(Math.max(...slices)).toBeLessThanOrEqual(100_000 / 8);
    expect(slices.length).toBeLessThan(120);
  });

  it('arrive before they are needed at a steady rate', async () => {
    const quota = await holding(new Network());
    for (let call = 0; call < 5_000; call++) {
      expect(await atOnce(quota.take())).toBe(true);
      if (call % 10 === 0) await pass(5);
    }
  });

  it('shrink when the rate falls', async () => {
    const network = new Network();
    const quota = network.allowance();
    await finish(takeUpTo(quota, 20_000));
    for (let call = 0; call < 10; call++) {
      await finish(quota.take());
      await pass(1_000);
    }
    expect(network.value()).toBeLessThan(20_100);
  });

  it.each(['rejected', 'failed'])('do not grow through %s calls', async (kind) => {
    const network = new Network();
    const quota = network.allowance();
    await finish(quota.take());
    if (kind === 'failed') network.fault = 'notProposed';
    for (let call = 0; call < 30; call++) await finish(quota.take(2n * PLENTY).catch(() => false));
    network.fault = undefined;
    await finish(quota.take());
    expect(network.value()).toBeLessThan(10);
  });

  it('do not include an amount that cannot fit', async () => {
    const network = new Network();
    const quota = network.allowance({ max: 1_000n });
    await finish(quota.take());
    expect(await finish(Promise.all([quota.take(), quota.take(5_000)]))).toEqual([true, false]);
    expect(network.value()).toBeLessThan(10);
  });

  it('are shared by allowances with equal terms', async () => {
    const network = new Network();
    const process = network.process();
    await finish(takeUpTo(network.allowance({}, process), 1_000));
    await pass(10);
    expect(await atOnce(network.allowance({}, process).take())).toBe(true);
    expect(await finish(network.allowance({ max: 5n }, process).take())).toBe(false);
  });
});

describe('the rest', () => {
  it('returns when the allowance is idle, and admits a caller that was rejected', async () => {
    const network = new Network();
    const terms = { max: 10_000n };
    await holding(network, terms);
    const other = network.allowance(terms);
    const first = await finish(takeUpTo(other, Infinity));
    expect(first).toBeLessThan(9_000);
    await pass(IDLE_MS);
    expect(await finish(takeUpTo(other, Infinity))).toBe(9_000 - first);
    await pass(IDLE_MS);
    expect(jest.getTimerCount()).toBe(0);
  });

  it('returns at close, after the calls that wait', async () => {
    const network = new Network();
    const quota = await holding(network);
    const waiting = quota.take(50_000);
    await finish(quota.close());
    expect([await waiting, network.value(), jest.getTimerCount()]).toEqual([true, 51_000, 0]);
    await expect(quota.take()).rejects.toMatchObject({ code: 'closed' });
  });

  it('does not delay closing another allowance', async () => {
    const network = new Network();
    const process = network.process();
    const slow = network.allowance({}, process);
    network.oneWayMs = 50;
    void slow.take();
    void slow.close();
    const closed = jest.fn();
    void network.allowance({ key: 'other' }, process).close().then(closed);
    await pass(1);
    expect(closed).toHaveBeenCalled();
  });
});

describe('mixed amounts', () => {
  it('serve a large call while small ones keep coming', async () => {
    const quota = await holding(new Network());
    const large = jest.fn();
    void quota.take(1_000_000).then(large);
    for (let ms = 0; ms < 10; ms++) {
      void quota.take();
      await pass(1);
    }
    expect(large).toHaveBeenCalledWith(true);
  });

  it('can be as large as a safe integer', async () => {
    const quota = new Network().allowance({ max: 2n ** 52n });
    const calls = [Number.MAX_SAFE_INTEGER, 2 ** 51, 2 ** 51, 1].map((one) => quota.take(one));
    expect(await finish(Promise.all(calls))).toEqual([false, true, true, false]);
  });

  it.each([0, -1, 1.5, NaN, 2n ** 53n])('do not include %s', async (amount) => {
    const call = new Network().allowance().take(amount);
    await expect(call).rejects.toMatchObject({ code: 'invalidArgument' });
  });

  it('of several processes and of add never exceed the bound, and lose nothing', async () => {
    const max = 300n;
    const step = fc.record({
      by: fc.nat(3),
      amount: fc.oneof(fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 120 })),
      thenMs: fc.constantFrom(0, 0, 0, 1, 1, 3, 2_500),
      fault: fc.constantFrom(...Array<undefined>(8), 'unknown', 'notProposed'),
    });
    const property = fc.property(fc.array(step, { minLength: 40 }), async (steps) => {
      const network = new Network();
      network.timeoutMs = 3;
      const quotas = [0, 1, 2].map(() => network.allowance({ max }));
      let admitted = 0;
      const calls: Promise<unknown>[] = [];
      for (const { by, amount, thenMs, fault } of steps) {
        network.fault = fault;
        const add = { type: 'add', key, delta: BigInt(amount), max } as const;
        const call = quotas[by]?.take(amount) ?? network.apply([add]).status === DONE;
        const count = (isAdmitted: boolean) => (admitted += isAdmitted ? amount : 0);
        calls.push(Promise.resolve(call).then(count, () => undefined));
        if (thenMs > 0) await pass(thenMs);
        expect(admitted).toBeLessThanOrEqual(network.value());
      }
      await finish(Promise.all([...calls, ...quotas.map((quota) => quota.close())]));
      expect(network.value()).toBe(admitted);
      expect(admitted).toBeLessThanOrEqual(max);
    });
    await fc.assert(property, { numRuns: 30 });
  });
});

describe('a window', () => {
  const window = { max: 10_000n, ttlMs: 1_000 };

  it('ends its slices, also during an outage', async () => {
    const network = new Network();
    const quota = await holding(network, window);
    network.fault = 'notProposed';
    expect(await atOnce(quota.take())).toBe(true);
    await pass(window.ttlMs - Date.now());
    await expect(finish(quota.take())).rejects.toMatchObject({ code: 'timeout' });
  });

  it('ends its slices while the machine is suspended', async () => {
    const network = new Network();
    const quota = await holding(network, window);
    jest.setSystemTime(Date.now() + window.ttlMs);
    expect(await finish(takeUpTo(quota, Infinity))).toBe(10_000);
  });

  it.each(['runs', 'is suspended'])(
    'ends if the clock is set back and the machine %s',
    async (how) => {
      const network = new Network();
      const quota = await holding(network, window);
      jest.spyOn(network, 'apply').mockReturnValue(network.apply([{ type: 'get', key }]));
      network.fault = 'notProposed';
      jest.setSystemTime(Date.now() - 3_600_000);
      expect(await atOnce(quota.take())).toBe(true);
      if (how === 'runs') await pass(window.ttlMs);
      else jest.setSystemTime(Date.now() + window.ttlMs);
      await expect(finish(quota.take())).rejects.toMatchObject({ code: 'timeout' });
    },
  );

  it('is not changed by the rest of an earlier one', async () => {
    const network = new Network();
    const quota = await holding(network, window);
    await pass(window.ttlMs);
    expect(await finish(takeUpTo(network.allowance(window), Infinity))).toBe(10_000);
    expect(await finish(quota.take())).toBe(false);
    expect(network.value()).toBe(10_000);
  });

  it('ends when the key does, even if another write has set its TTL', async () => {
    const network = new Network();
    network.apply([{ type: 'add', key, delta: 0n, ttlMs: 500 }]);
    const quota = await holding(network);
    await pass(500 - Date.now());
    expect(await atOnce(quota.take())).toBe('waits');
  });

  it('does not reject a call because of a slice that ends meanwhile', async () => {
    const network = new Network();
    const quota = await holding(network, window);
    network.apply([{ type: 'add', key, delta: BigInt(9_999 - network.value()) }]);
    const held = network.slices.reduce((sum, amount) => sum + amount) - 1_000;
    network.apply([{ type: 'expire', key, ttlMs: 60_000 }]);
    await pass(850 - Date.now());
    network.oneWayMs = 50;
    const calls = [quota.take(held + 2), quota.take(held + 1)];
    expect(await finish(Promise.all(calls))).toEqual([false, true]);
  });

  it('fails the call if it is shorter than a round trip', async () => {
    const network = new Network();
    const call = network.allowance({ ttlMs: 2 }).take();
    await expect(finish(call)).rejects.toThrow('use a longer ttlMs');
  });

  it('is not created for a quota, whose rest leaves a successor of its key alone', async () => {
    const network = new Network();
    const quota = await holding(network);
    expect(network.apply([{ type: 'get', key }]).ttlMs).toBeUndefined();
    network.apply([{ type: 'delete', key }]);
    network.apply([{ type: 'add', key, delta: 7n }]);
    await finish(quota.close());
    expect(network.value()).toBe(7);
  });
});

describe('an outage', () => {
  it('leaves exactly the held amount to serve, and ends without a trace', async () => {
    const network = new Network();
    const quota = await holding(network);
    const held = network.value() - 1_000;
    network.fault = 'notProposed';
    // The slices become old, but nothing can replace them.
    for (let call = 0; call < 10; call++) {
      expect(await atOnce(quota.take())).toBe(true);
      await pass(1_000);
    }
    expect(await finish(takeUpTo(quota, held - 10))).toBe(held - 10);
    await expect(finish(quota.take())).rejects.toMatchObject({ code: 'timeout' });
    network.fault = undefined;
    expect(await finish(quota.take())).toBe(true);
  });

  it('does not hold up small calls behind one that the slices cannot serve', async () => {
    const network = new Network();
    const quota = await holding(network);
    network.fault = 'notProposed';
    const large = quota.take(1_000_000);
    expect(await atOnce(quota.take())).toBe(true);
    await expect(finish(large)).rejects.toMatchObject({ code: 'timeout' });
  });

  it('releases a slice whose outcome is unknown', async () => {
    const network = new Network();
    network.fault = 'unknown';
    await expect(finish(network.allowance().take(5))).rejects.toMatchObject({ code: 'timeout' });
    await pass(10);
    expect(network.value()).toBe(0);
  });

  it('ends each call at its own timeout or signal, and takes nothing for it', async () => {
    const network = new Network();
    const quota = network.allowance();
    const controller = new AbortController();
    network.fault = 'notProposed';
    const patient = quota.take(1, { timeoutMs: 1_000 });
    const cancelled = quota.take(10, { signal: controller.signal });
    await expect(finish(quota.take(100, { timeoutMs: 5 }))).rejects.toThrow('a slice of quota');
    controller.abort();
    await expect(cancelled).rejects.toMatchObject({ code: 'cancelled' });
    network.fault = undefined;
    expect(await finish(patient)).toBe(true);
    await finish(quota.close());
    expect([network.value(), jest.getTimerCount()]).toEqual([1, 0]);
  });

  it('lets only so many calls wait', async () => {
    const quota = new Network().allowance();
    const calls = Array.from({ length: WAITING_MAX }, () => quota.take());
    await expect(finish(quota.take())).rejects.toMatchObject({ code: 'busy' });
    expect(await finish(Promise.all(calls))).not.toContain(false);
  });
});

it('has one timer for many keys, and returns the oldest slices beyond 10,000 keys', async () => {
  const network = new Network();
  const process = network.process();
  await finish(takeUpTo(network.allowance({}, process), 1_000));
  await pass(10);
  network.oneWayMs = 0;
  for (let other = 1; other <= 10_000; other++) {
    if (other === 10_000) expect(network.value()).toBeGreaterThan(1_000);
    await network.allowance({ key: `other:${other}` }, process).take();
  }
  expect([network.value(), jest.getTimerCount()]).toEqual([1_000, 1]);
});
