import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  INT64_MAX,
  INT64_MIN,
  type Operation,
} from '../../../../../../common/counters/operation.ts';
import {
  throttle,
  type ThrottleResult,
} from '../../../../../../common/counters/operations/throttle.ts';
import { budget } from '../../../../../support/budget.ts';
import { StateLog } from '../../../../../support/counters/state-log.ts';
import { defaultOf } from '../../../../../support/counters/default-keyspace.ts';

const DAY_MS = 86_400_000;

type Rate = {
  readonly count: bigint;
  readonly periodMs: number;
  readonly burst: bigint;
  readonly allowDebt?: boolean;
};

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

  it('admits only what an exact bucket holds, and exactly that up to a million tokens a period', async () => {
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
    await fc.assert(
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

const per = (count: bigint, periodMs: number): Rate => ({ count, periodMs, burst: count });
const newLog = (): StateLog => new StateLog().configure().useNewestFormat();

describe('a refund', () => {
  const rate = per(10n, 3_600_000);

  it('returns tokens up to the capacity, and then removes the key', () => {
    const log = newLog();
    const remaining = [8n, -5n, INT64_MIN].map((cost) => take(log, rate, cost)[0]?.remaining);
    expect([remaining, log.state.usage().keys]).toEqual([[2n, 7n, 10n], 0]);
  });

  it('changes nothing in a full bucket', () => {
    const log = newLog();
    expect(take(log, rate, -5n)).toEqual([
      { applied: true, remaining: 10n, retryAfterMs: 0, resetAfterMs: 0 },
    ]);
    expect(defaultOf(log.state).counters.changes).toBe(0);
  });

  it('is undone with its transaction, which restores the rate too', () => {
    const log = newLog();
    take(log, rate, 8n);
    const hash = log.state.hash();
    for (const cost of [-1n, -99n]) {
      const refund: Operation = { type: 'throttle', key: 'k', ...per(99n, 1_000), cost };
      log.write([refund, { type: 'add', key: 'q', delta: 1n, max: 0n }], { transaction: true });
      expect(log.state.hash()).toBe(hash);
    }
  });
});

describe('debt', () => {
  const rate = per(1_000n, 60_000);
  const withDebt = { ...rate, allowDebt: true };

  it('makes later calls wait until it is paid off', () => {
    const log = newLog();
    expect([...take(log, withDebt, 1_200n), ...take(log, rate, 1n)]).toEqual([
      { applied: true, remaining: 0n, retryAfterMs: 0, resetAfterMs: 72_000 },
      { applied: false, remaining: 0n, retryAfterMs: 12_060, resetAfterMs: 72_000 },
    ]);
    log.nowMs = 12_059;
    expect(take(log, rate, 1n)).toMatchObject([{ applied: false }]);
    log.nowMs++;
    expect(take(log, rate, 1n)).toMatchObject([{ applied: true }]);
  });

  it('is reduced by a refund, and lasts at most 100 years', () => {
    const log = newLog();
    log.nowMs = 100 * 365 * DAY_MS;
    const longest = { applied: true, resetAfterMs: 36_525 * DAY_MS };
    expect(take(log, withDebt, INT64_MAX, 2)).toMatchObject([longest, longest]);
    expect(take(log, rate, -1_000n)[0]?.resetAfterMs).toBe(longest.resetAfterMs - 60_000);
    expect(take(log, { ...withDebt, count: 1n }, 1n)).toMatchObject([longest]);
  });
});

describe('a changed rate', () => {
  it.each([
    [per(5n, DAY_MS), per(1_000n, DAY_MS), 994n],
    [per(5n, DAY_MS), per(1_000n, 1_000), 994n],
    [per(1_000n, DAY_MS), per(7n, DAY_MS), 1n],
    [per(7n, 9_000), per(1_000n, 1_000), 994n],
    [per(86_399_999_999n, 1_000 * DAY_MS), per(1_000n, DAY_MS), 994n],
  ])('keeps five tokens used, in case %#', async (first, second, remaining) => {
    const log = newLog();
    take(log, first, 1n, 5);
    await log.restart();
    expect(take(log, second, 0n)).toMatchObject([{ remaining: remaining + 1n }]);
    expect(take(log, second, 1n)).toMatchObject([{ applied: true, remaining }]);
  });

  it('gains no token from the rounding of a token that has partly returned', () => {
    const log = newLog();
    take(log, per(5n, DAY_MS), 5n);
    log.nowMs = 1;
    expect(take(log, per(1_000n, 1_000), 1n)).toMatchObject([{ remaining: 994n }]);
  });

  it('admits a rejected call within a millisecond of its retryAfterMs', async () => {
    const rates = fc.record({
      periodMs: fc.constantFrom(1, 1_000, 7_777, DAY_MS),
      count: fc.bigInt(1n, 100_000n),
      burst: fc.bigInt(1n, 50n),
    });
    await fc.assert(
      fc.property(rates, rates, fc.bigInt(1n, 99n), (first, second, extra) => {
        const log = newLog();
        take(log, { ...first, allowDebt: true }, second.burst + extra);
        const [rejected] = take(log, second, 1n);
        expect(rejected?.applied).toBe(false);
        expect(rejected?.retryAfterMs).toBeLessThanOrEqual(rejected?.resetAfterMs ?? 0);
        log.nowMs = (rejected?.retryAfterMs ?? 0) + 1;
        expect(take(log, second, 1n)).toMatchObject([{ applied: true }]);
      }),
      { numRuns: budget({ short: 300, long: 20_000 }) },
    );
  });

  /** Returns a state whose bucket has no stored rate, as one that an earlier format has left. */
  function withoutRate(rate: Rate, cost: bigint): StateLog {
    const [source, log] = [new StateLog().configure(), new StateLog().configure()];
    take(source, rate, cost);
    for (const { value, ttlMs } of source.write([{ type: 'get', key: 'k' }]))
      log.write([{ type: 'exchange', key: 'k', value, ttlMs }]);
    return log;
  }

  it('is noticed in a bucket without a rate once a call has stored its rate', () => {
    const [slow, fast] = [per(5n, DAY_MS), per(1_000n, DAY_MS)];
    const log = withoutRate(slow, 4n);
    const bytes = log.state.usage().keyBytes;
    expect(take(log, fast, 0n)).toMatchObject([{ remaining: 200n }]);
    expect(take(log, slow, 1n)).toMatchObject([{ applied: true, remaining: 0n }]);
    expect(take(log, fast, 0n)).toMatchObject([{ remaining: 995n }]);
    expect(log.state.usage().keyBytes).toBe(bytes + 24);
  });

  it('is not needed to charge a bucket without a rate at a full budget', () => {
    const log = withoutRate(per(5n, DAY_MS), 1n);
    const { keyBytes } = log.state.usage();
    log.configure({ memoryBudgetBytes: keyBytes });
    expect(take(log, per(5n, DAY_MS), 1n)).toMatchObject([{ applied: true, remaining: 3n }]);
    expect(log.state.usage().keyBytes).toBe(keyBytes);
  });
});
