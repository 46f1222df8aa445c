import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { performance } from 'node:perf_hooks';
import { ElapsedClock } from '../../../client/elapsed-clock.ts';
import { clientFailure } from '../../../client/errors/failure.ts';
import { AtomicError } from '../../../client/index.ts';
import { Reservation } from '../../../client/reservation.ts';
import { Settlements } from '../../../client/settlements/settlements.ts';
import { isTracing } from '../../../client/tracing/spans.ts';
import { LinkedList } from '../../../common/scheduling/linked-list.ts';
import { DONE, NOT_APPLIED } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import { joinRows } from '../../../common/counters/row-writer.ts';
import { FIELD_BYTES } from '../../../common/counters/rows.ts';
import type { MergedCall } from '../../../common/session/sender.ts';
import { recordWarnings } from '../../support/client/warnings.ts';

const TTL_MS = 3_000;
const DAY_MS = 86_400_000;
const UNKNOWN = new AtomicError('timeout', 'no response', { outcome: 'unknown' });
const REJECTED = clientFailure('rejected', 'the server says no');
const HOLDS = [
  { key: 'a', amount: 30n },
  { key: 'b', amount: 40n },
];
const warnings = recordWarnings();
const never = () => new Promise<boolean>(() => undefined);
const pass = (ms: number) => jest.advanceTimersByTimeAsync(ms);

beforeEach(() => {
  jest.useFakeTimers({ now: 0 });
});

afterEach(() => {
  jest.useRealTimers();
});

function reserved(terms: Partial<ConstructorParameters<typeof Reservation>[1]> = {}) {
  /** Gets the amounts of each settlement. If it rejects, the write fails. */
  const settle = jest.fn((_amounts: bigint[]) => Promise.resolve(true));
  const enqueue = ({ rows, succeeded, failed }: MergedCall): undefined => {
    const operations = decodeRows(joinRows(rows === undefined ? [] : [rows]));
    const zeros = new Uint8Array(operations.length * FIELD_BYTES);
    settle(operations.flatMap((row) => ('amount' in row ? [row.amount] : []))).then((applied) => {
      const statuses = new Uint8Array(operations.length).fill(applied ? DONE : NOT_APPLIED);
      succeeded({ statuses, values: zeros, ttls: zeros }, undefined, 0);
    }, failed);
  };
  const route = {
    check: () => undefined,
    timeout: () => REJECTED,
    sender: { enqueue, cancel: jest.fn() },
  };
  const settlements = new Settlements({ onChange: () => undefined }, route.sender, 1);
  const extend = jest.fn((_id: string, _ttlMs: number) => Promise.resolve(true));
  const onClose = new LinkedList<() => void>();
  const result = { applied: true, failedIndex: undefined, values: [30n, 40n] };
  const hold = new Reservation(
    { route, settlements, timeoutMs: TTL_MS, extend, onClose, clock: new ElapsedClock() },
    { ...result, id: 'r', holds: HOLDS, ttlMs: TTL_MS, renew: false, sentAt: 0, ...terms },
  );
  const settled = () => settle.mock.calls.map(([amounts]) => amounts.join());
  return { hold, signal: hold.signal, settle, settled, extend, onClose };
}

describe('ending a reservation', () => {
  it('releases it once, and leaves no timer', async () => {
    const { hold, signal, settled, onClose } = reserved({ renew: true });
    await Promise.all([hold.release(), hold[Symbol.asyncDispose]()]);
    expect(await hold.settle(5)).toBe(false);
    expect(await hold.extend(TTL_MS)).toBe(false);
    expect(settled()).toEqual(['0']);
    expect([jest.getTimerCount(), onClose.items().length, signal.aborted]).toEqual([0, 0, false]);
  });

  it('does not release after a settlement, even one that was not awaited', async () => {
    const { hold, settled } = reserved();
    void hold.settle(7);
    await hold.release();
    expect(settled()).toEqual(['7']);
  });

  it('reports success again for equal amounts, without another call', async () => {
    const { hold, settled } = reserved();
    const results = [await hold.settle(7), await hold.settle([7n, 7n]), await hold.settle(8)];
    expect([results, settled()]).toEqual([[true, true, false], ['7']]);
  });

  it('repeats a failed settlement instead of releasing', async () => {
    const { hold, settle, settled } = reserved();
    settle.mockRejectedValueOnce(REJECTED);
    const failed = expect(hold.settle([1, 2])).rejects.toThrow(REJECTED.message);
    await hold.release();
    await failed;
    expect(settled()).toEqual(['1,2', '1,2']);
    expect(warnings).toEqual([
      'the settlement of "r" ("a": 1, "b": 2) was rejected: the server says no',
    ]);
  });

  it.each([
    ['the reserved amounts', undefined, '30,40'],
    ['what was spent', [1, 2], '1,2'],
  ])('charges %s if the actual amounts are invalid', async (_, spent, charged) => {
    const { hold, settled } = reserved();
    if (spent !== undefined) hold.spend(spent);
    await expect(hold.settle(NaN)).rejects.toMatchObject({ code: 'invalidArgument' });
    await hold.release();
    expect(settled()).toEqual([charged]);
  });

  it.each([[1], [[1, 2, 3]], [[1, -1]], [[1, 0.5]], [[1, 2n ** 63n - 1n]]])(
    'records nothing for spend(%p)',
    async (amounts) => {
      const { hold, settled } = reserved();
      hold.spend([1, 2]);
      expect(() => {
        hold.spend(amounts);
      }).toThrow(/^amounts/);
      await hold.release();
      expect(settled()).toEqual(['1,2']);
    },
  );

  it('does not hide the error of the block if the release fails', async () => {
    const { hold, settle } = reserved();
    settle.mockRejectedValue(REJECTED);
    const own = new Error('the work failed');
    const block = async () => {
      await using held = hold;
      expect(held.applied).toBe(true);
      throw own;
    };
    await expect(block()).rejects.toBe(own);
  });

  it('sends nothing if it was not applied', async () => {
    const { hold, signal, settled } = reserved({ applied: false, renew: true });
    expect(await hold.settle(1)).toBe(false);
    await hold.release();
    expect([settled(), jest.getTimerCount(), signal.aborted]).toEqual([[], 0, true]);
  });
});

describe('a late charge', () => {
  it('adds all usage if the format is delayed, although a report has lost its reply', async () => {
    using _clock = jest.spyOn(performance, 'now').mockImplementation(() => Date.now());
    const { hold, settle } = reserved();
    const reason = 'UPGRADE_PENDING';
    settle.mockRejectedValueOnce({ outcome: 'unknown', code: 'precondition', reason, message: '' });
    settle.mockResolvedValueOnce(false);
    hold.spend([1, 2]);
    await pass(TTL_MS);
    expect(await hold.settle([1, 2])).toBe(true);
    // The report, the settlement and the late charge.
    expect(settle).toHaveBeenCalledTimes(3);
    expect(warnings).toEqual([expect.stringContaining('a report of usage has failed')]);
  });

  it('tells a caller who settles what was spent that the estimate was kept', async () => {
    const { hold, settle } = reserved({ keepOnExpiry: true });
    settle.mockResolvedValue(false);
    await pass(TTL_MS);
    hold.spend([1, 2]);
    expect(await hold.settle([1, 2])).toBe(false);
    expect(warnings).toEqual([expect.stringContaining('the expiry has charged 29, 38 more')]);
  });
});

describe('the signal', () => {
  it.each([TTL_MS, 100 * DAY_MS])(
    'aborts before %d ms have passed since sending',
    async (ttlMs) => {
      await pass(ttlMs / 2);
      const { signal } = reserved({ ttlMs });
      await pass(0.39 * ttlMs);
      expect(signal.aborted).toBe(false);
      await pass(0.01 * ttlMs);
      expect(signal.reason).toMatchObject({ code: 'reservationLost' });
    },
  );

  it('is aborted when it is read after a timer was due', () => {
    const { hold } = reserved();
    jest.setSystemTime(TTL_MS);
    expect(hold.signal.aborted).toBe(true);
  });

  it('aborts soon after a suspension, during which the timers stood still', async () => {
    const { signal } = reserved({ ttlMs: 30_000 });
    jest.setSystemTime(30_000);
    await pass(1_001);
    expect(signal.aborted).toBe(true);
  });

  it('names the clock if it has jumped, also while an extension was in flight', async () => {
    const { hold, signal, extend } = reserved({ ttlMs: 30_000 });
    extend.mockImplementation(() => {
      jest.setSystemTime(Date.now() + 60_000);
      return Promise.resolve(true);
    });
    await hold.extend(30_000);
    await pass(1);
    expect(String(signal.reason)).toMatch(/wall clock jumped forward by 60 s.*suspended/);
    expect(String(signal.reason)).not.toContain('ttlMs');
  });

  it.each([
    ['a jump that an extension has outlasted', 10_000, true],
    ['a small jump', 200, false],
    ['a clock that is set back', -60_000, false],
  ])('does not blame %s', async (_, stepMs, extendsLater) => {
    const { hold, signal } = reserved({ ttlMs: 30_000 });
    jest.setSystemTime(stepMs);
    await pass(2_000);
    if (extendsLater) await hold.extend(30_000);
    await pass(24_000);
    expect(signal.aborted).toBe(false);
    await pass(3_000);
    expect(String(signal.reason)).toContain('use a longer ttlMs');
  });

  it('counts an extension from when it was sent', async () => {
    const { hold, signal, extend } = reserved();
    const response = Promise.withResolvers<boolean>();
    extend.mockReturnValueOnce(response.promise);
    void hold.extend(10_000);
    await pass(2_000);
    response.resolve(true);
    await pass(6_900);
    expect(signal.aborted).toBe(false);
    await pass(100);
    expect(signal.aborted).toBe(true);
  });

  it('follows a shorter TTL before its response arrives', async () => {
    const { hold, signal, extend } = reserved();
    extend.mockImplementation(never);
    void hold.extend(100);
    await pass(90);
    expect(signal.aborted).toBe(true);
  });

  it('allows for a shorter TTL that may still be applied', async () => {
    const { hold, signal, extend } = reserved();
    extend.mockRejectedValueOnce(UNKNOWN);
    await expect(hold.extend(1_000)).rejects.toBe(UNKNOWN);
    await hold.extend(DAY_MS);
    await pass(900);
    expect(signal.aborted).toBe(true);
  });

  it('ignores an invalid TTL', async () => {
    const { hold } = reserved();
    await expect(hold.extend(0)).rejects.toThrow(/^ttlMs: /);
    expect(hold.signal.aborted).toBe(false);
  });
});

describe('renewal', () => {
  it('keeps the signal from aborting, also after a failure', async () => {
    const { signal, extend } = reserved({ renew: true });
    extend.mockRejectedValueOnce(UNKNOWN);
    await pass(10 * TTL_MS);
    expect(signal.aborted).toBe(false);
    expect(extend).toHaveBeenCalledTimes(30);
  });

  it('retries within the old TTL after a longer one has failed', async () => {
    const { hold, signal, extend } = reserved({ renew: true });
    extend.mockRejectedValueOnce(UNKNOWN).mockRejectedValueOnce(UNKNOWN);
    await expect(hold.extend(DAY_MS)).rejects.toBe(UNKNOWN);
    await pass(TTL_MS);
    expect(signal.aborted).toBe(false);
  });

  it('names the failure of the last renewal', async () => {
    const { signal, extend } = reserved({ renew: true });
    extend.mockRejectedValue(new Error('wrong password'));
    await pass(TTL_MS);
    expect(String(signal.reason)).toMatch(/last renewal failed: wrong password$/);
  });

  it.each([
    ['finds the reservation gone', () => Promise.resolve(false), TTL_MS / 3],
    ['keeps failing', () => Promise.reject(UNKNOWN), 0.9 * TTL_MS],
    ['gets no response', never, 0.9 * TTL_MS],
  ])('aborts the signal and stops if it %s', async (_what, response, ms) => {
    const { signal, extend } = reserved({ renew: true });
    extend.mockImplementation(response);
    await pass(ms);
    expect([signal.aborted, jest.getTimerCount()]).toEqual([true, 0]);
  });
});

it('traces an explicit extension, but no renewal', async () => {
  const registry = Symbol.for('opentelemetry.js.api.1');
  const { hold, extend } = reserved({ renew: true });
  const traces: boolean[] = [];
  extend.mockImplementation(() => {
    traces.push(isTracing());
    return Promise.resolve(true);
  });
  Reflect.set(globalThis, registry, { trace: {} });
  await hold.extend(TTL_MS);
  await pass(TTL_MS / 2);
  Reflect.deleteProperty(globalThis, registry);
  expect(traces).toEqual([true, false]);
});
