import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { Operation } from '../../../../proto/counters/operation.ts';
import { throttle, type ThrottleResult } from '../../../../proto/counters/operations/throttle.ts';
import { budget } from '../../../support/budget.ts';
import { StateLog } from '../../../support/counters/state-log.ts';
import { defaultOf } from '../../../support/counters/default-keyspace.ts';

const DAY_MS = 86_400_000;

type Rate = { readonly count: bigint; readonly periodMs: number; readonly burst: bigint };

/** A token bucket whose level is an exact fraction with the period as its denominator. */
class ExactBucket {
  readonly #rate: Rate;
  #level: bigint;
  #atMs = 0;

  constructor(rate: Rate) {
    this.#rate = rate;
    this.#level = rate.burst * BigInt(rate.periodMs);
  }

  tokensAt(nowMs: number): bigint {
    const { count, periodMs, burst } = this.#rate;
    const level = this.#level + BigInt(nowMs - this.#atMs) * count;
    const full = burst * BigInt(periodMs);
    this.#level = level < full ? level : full;
    this.#atMs = nowMs;
    return this.#level / BigInt(periodMs);
  }

  take(nowMs: number, cost: bigint): boolean {
    if (this.tokensAt(nowMs) < cost) return false;
    this.#level -= cost * BigInt(this.#rate.periodMs);
    return true;
  }
}

/** Calls `throttle` many times in one entry. */
function take(log: StateLog, rate: Rate, cost: bigint, times = 1): ThrottleResult[] {
  const operation: Operation = { type: 'throttle', key: 'k', ...rate, cost };
  const results = log.write(Array.from({ length: times }, () => operation));
  return results.map((result) => throttle.api.result(result, operation));
}

describe('throttle', () => {
  it('reports what remains and when to retry', () => {
    const log = new StateLog().configure();
    const rate = { count: 3n, periodMs: 1_000, burst: 2n };
    expect(take(log, rate, 1n, 3)).toEqual([
      { applied: true, remaining: 1n, retryAfterMs: 0, resetAfterMs: 334 },
      { applied: true, remaining: 0n, retryAfterMs: 0, resetAfterMs: 667 },
      { applied: false, remaining: 0n, retryAfterMs: 334, resetAfterMs: 667 },
    ]);
    log.nowMs = 334;
    const hash = (log.tick(), log.state.hash());
    expect(take(log, rate, 0n)).toMatchObject([{ applied: true, remaining: 1n }]);
    expect(take(log, rate, 3n)).toMatchObject([{ applied: false, retryAfterMs: undefined }]);
    expect(log.state.hash()).toBe(hash);
    log.nowMs = 667;
    expect(log.tick()).toBe(1);
  });

  it.each([1_234_567n, 86_399_999_999n, 86_399_999_999_999n])(
    'admits the whole burst at %d a day, whose interval is no whole number of nanoseconds',
    (count) => {
      const results = take(
        new StateLog().configure(),
        { count, periodMs: DAY_MS, burst: 5n },
        1n,
        6,
      );
      expect(results.map(({ remaining }) => remaining)).toEqual([4n, 3n, 2n, 1n, 0n, 0n]);
      expect(results.filter(({ applied }) => applied)).toHaveLength(5);
    },
  );

  it('charges a rate and a quota together or not at all', () => {
    const log = new StateLog().configure();
    const rate: Operation = { type: 'throttle', key: 'k', count: 2n, periodMs: 1_000, cost: 1n };
    const quota = (max: bigint): Operation => ({ type: 'add', key: 'quota', delta: 1n, max });
    const remaining = [1n, 1n, 9n, 9n].map((max) => {
      const [first] = log.write([rate, quota(max)], { transaction: true });
      return first && throttle.api.result(first, rate).remaining;
    });
    expect(remaining).toEqual([1n, 1n, 0n, 0n]);
    expect(defaultOf(log.state).counters.get('quota')).toBe(2n);
  });

  it('admits only what an exact bucket holds, and exactly that up to a million tokens a period', () => {
    const rates = fc
      .record({
        periodMs: fc.constantFrom(1_000, 7_777, 60_000, DAY_MS),
        count: fc.oneof(fc.bigInt(1n, 1_000_000n), fc.bigInt(1n, 86_400_000_000n)),
        burst: fc.bigInt(1n, 2_000n),
      })
      .filter(({ count, periodMs }) => count <= 1_000n * BigInt(periodMs));
    const calls = fc.array(
      fc.tuple(fc.double({ min: 0, max: 3, noNaN: true }), fc.bigInt(0n, 900n)),
      { size: 'large' },
    );
    fc.assert(
      fc.property(rates, calls, (rate, steps) => {
        const log = new StateLog().configure();
        const exact = new ExactBucket(rate);
        log.nowMs = 50 * 365 * DAY_MS;
        for (const [pause, given] of steps) {
          const cost = given % (rate.burst + 2n);
          log.nowMs += Math.round((pause * Number(cost) * rate.periodMs) / Number(rate.count) / 2);
          const [{ applied, remaining } = { applied: false, remaining: -1n }] = take(
            log,
            rate,
            cost,
          );
          if (applied) expect(exact.take(log.nowMs, cost)).toBe(true);
          const tokens = exact.tokensAt(log.nowMs);
          expect(remaining).toBeLessThanOrEqual(tokens);
          if (rate.count <= 1_000_000n)
            expect([remaining, applied || tokens < cost]).toEqual([tokens, true]);
        }
      }),
      { numRuns: budget({ short: 30, long: 5_000 }) },
    );
  });

  it.each<[string, bigint, number, bigint]>([
    ['1 a day', 1n, DAY_MS, 1n],
    ['7 a day', 7n, DAY_MS, 3n],
    ['3 a second', 3n, 1_000, 1n],
    ['3,000 a second without a spare token', 3_000n, 1_000, 3n],
    ['a million a minute', 1_000_000n, 60_000, 17n],
    ['999,999 a second', 999_999n, 1_000, 1_000n],
    ['a million a second', 1_000_000n, 1_000, 1_000n],
    ['nearly a million a second, given by the day', 86_399_999_999n, DAY_MS, 1_000n],
  ])('loses at most 0.1 %% under sustained load at %s', (_, count, periodMs, burst) => {
    const rate = { count, periodMs, burst };
    const log = new StateLog().configure();
    const exact = new ExactBucket(rate);
    const stepMs = Math.ceil(periodMs / Number(count) / 3);
    const times = Number(burst) + 1;
    let [admitted, ideal] = [0, 0];
    for (let calls = 0; calls < 30_000; calls += times + 8, log.nowMs += stepMs) {
      admitted += take(log, rate, 1n, times).filter(({ applied }) => applied).length;
      while (exact.take(log.nowMs, 1n)) ideal++;
      expect(admitted).toBeLessThanOrEqual(ideal);
    }
    expect(admitted).toBeGreaterThanOrEqual(0.999 * ideal);
  });
});
