import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { AtomicError } from '../../../client/errors/atomic-error.ts';
import { AllocatorCache } from '../../../client/allocator-cache.ts';
import { BlockAllocator } from '../../../client/block-allocator.ts';
import { INT64_MAX, type Key } from '../../../common/counters/operation.ts';

type Fault = 'none' | 'notProposed' | 'unknown';

/** One counter whose writes fail as listed in `faults`. A write of unknown outcome is applied. */
class FaultyCounter {
  waitingMax = 1_000;
  value = 0n;
  faults: Fault[] = [];
  /** The limits of a sequence's rule. */
  deltaMax = INT64_MAX;
  ceiling: bigint | undefined;
  readonly deltas: bigint[] = [];

  async add(_key: Key, delta: bigint, { min }: { readonly min: bigint }) {
    this.deltas.push(delta);
    await nextTurn();
    if (delta > this.deltaMax)
      throw new AtomicError('invalidArgument', 'too large', { reason: 'NOT_FOR_SEQUENCE' });
    if (this.ceiling !== undefined && this.value + delta > this.ceiling)
      throw new AtomicError('rangeExhausted', 'no numbers', { reason: 'RANGE_EXHAUSTED' });
    const outcome = this.faults.shift() ?? 'none';
    const applied = outcome !== 'notProposed' && this.value + delta >= min;
    if (applied) this.value += delta;
    if (outcome !== 'none') throw new AtomicError('timeout', 'timed out', { outcome });
    return { value: this.value, applied };
  }
}

const take = (allocator: BlockAllocator, count: number): Promise<bigint[]> =>
  Promise.all(Array.from({ length: count }, () => allocator.next()));

describe('BlockAllocator', () => {
  it('starts at 1 and writes once per block', async () => {
    const counter = new FaultyCounter();
    const allocator = new BlockAllocator(counter, 'orders', { blockSize: 3 });
    expect(await take(allocator, 2)).toEqual([1n, 2n]);
    expect(await take(allocator, 2)).toEqual([3n, 4n]);
    expect(counter.deltas).toEqual([3n, 3n]);
  });

  it('serves all waiting callers with one write, and keeps no spare number with blockSize 1', async () => {
    const counter = new FaultyCounter();
    const allocator = new BlockAllocator(counter, 'orders', { blockSize: 1 });
    expect(await take(allocator, 5)).toEqual([1n, 2n, 3n, 4n, 5n]);
    expect(counter.deltas).toEqual([1n, 4n]);
  });

  it('skips a block whose reservation has an unknown outcome', async () => {
    const counter = new FaultyCounter();
    counter.faults = ['unknown'];
    const allocator = new BlockAllocator(counter, 'orders', { blockSize: 10 });
    await expect(allocator.next()).rejects.toMatchObject({ code: 'timeout' });
    expect(await allocator.next()).toBe(11n);
  });

  it('rejects while the counter is below a number that it has returned', async () => {
    const counter = new FaultyCounter();
    const allocator = new BlockAllocator(counter, 'orders', { blockSize: 2 });
    await take(allocator, 2);
    counter.value = 1n;
    await expect(allocator.next()).rejects.toThrow('holds 1, but must hold at least 2');
    expect(counter.value).toBe(1n);
    counter.value = 50n;
    expect(await allocator.next()).toBe(51n);
  });

  it('rejects at the end of int64', async () => {
    const counter = new FaultyCounter();
    counter.value = INT64_MAX - 1n;
    const allocator = new BlockAllocator(counter, 'orders', { blockSize: 1 });
    expect(await allocator.next()).toBe(INT64_MAX);
    await expect(allocator.next()).rejects.toThrow('end of int64');
  });

  it.each([0, -1, 1.5, NaN])('rejects the block size %d', (blockSize) => {
    expect(() => new BlockAllocator(new FaultyCounter(), 'orders', { blockSize })).toThrow(
      'blockSize',
    );
  });

  it('returns unique numbers in call order, with concurrent calls and failed writes', async () => {
    const faults = fc.array(fc.constantFrom<Fault>('none', 'notProposed', 'unknown'));
    const steps = fc.array(fc.constantFrom<0 | 1 | 'wait'>(0, 1, 'wait'), { size: 'medium' });
    const blockSizes = fc.option(fc.integer({ min: 1, max: 5 }), { nil: undefined, freq: 2 });
    await fc.assert(
      fc.property(faults, steps, blockSizes, async (failing, script, blockSize) => {
        const counter = new FaultyCounter();
        counter.faults = [...failing];
        // Small default blocks, so that the script reaches their ends.
        if (blockSize === undefined) counter.deltaMax = 4n;
        const newUser = () => ({
          allocator: new BlockAllocator(counter, 'orders', { blockSize }),
          calls: [] as Promise<bigint[]>[],
        });
        const users = [newUser(), newUser()] as const;
        for (const step of script) {
          if (step === 'wait') await nextTurn();
          else users[step].calls.push(take(users[step].allocator, 1).catch(() => []));
        }
        const all: bigint[] = [];
        for (const { calls } of users) {
          const numbers = (await Promise.all(calls)).flat();
          expect(numbers).toEqual(numbers.toSorted((a, b) => Number(a - b)));
          all.push(...numbers);
        }
        expect(new Set(all).size).toBe(all.length);
        expect(all.filter((number) => number > counter.value)).toEqual([]);
      }),
    );
  });
});

describe('the blocks of a default allocator', () => {
  let nowMs = 0;

  beforeEach(() => {
    jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
  });

  afterEach(() => {
    jest.restoreAllMocks();
  });

  /** Takes numbers one by one, and returns the last. */
  async function takeInTurn(allocator: BlockAllocator, count: number): Promise<bigint> {
    for (let call = 1; call < count; call++) await allocator.next();
    return allocator.next();
  }

  it('are reserved once half of the previous one is used', async () => {
    const counter = new FaultyCounter();
    const allocator = new BlockAllocator(counter, 'orders');
    await takeInTurn(allocator, 50);
    expect(counter.deltas).toEqual([100n]);
    await allocator.next();
    await nextTurn();
    expect(counter.value).toBe(300n);
    counter.faults = ['notProposed', 'notProposed'];
    expect(await takeInTurn(allocator, 249)).toBe(300n);
  });

  it('grow under load up to a limit, without gaps, and shrink after it', async () => {
    const counter = new FaultyCounter();
    const allocator = new BlockAllocator(counter, 'orders');
    expect(await takeInTurn(allocator, 200_000)).toBe(200_000n);
    expect(counter.deltas.slice(0, 4)).toEqual([100n, 200n, 400n, 800n]);
    expect(counter.deltas.slice(-2)).toEqual([65_536n, 65_536n]);
    nowMs += 3_600_000;
    const reserved = counter.deltas.length;
    while (counter.deltas.length === reserved) await allocator.next();
    expect(counter.deltas.at(-1)).toBe(100n);
  });

  it('neither grow nor come early with a blockSize', async () => {
    const counter = new FaultyCounter();
    await takeInTurn(new BlockAllocator(counter, 'orders', { blockSize: 100 }), 300);
    expect(counter.deltas).toEqual([100n, 100n, 100n]);
  });

  it('do not grow through failed writes', async () => {
    const counter = new FaultyCounter();
    counter.faults = Array<Fault>(10).fill('unknown');
    const allocator = new BlockAllocator(counter, 'orders');
    for (let call = 0; call < 10; call++) await expect(allocator.next()).rejects.toThrow();
    expect(await allocator.next()).toBe(1_001n);
  });

  it('hide a failed write in advance from the callers', async () => {
    const counter = new FaultyCounter();
    counter.faults = ['none', 'notProposed'];
    expect(await takeInTurn(new BlockAllocator(counter, 'orders'), 150)).toBe(150n);
  });

  it.each([1n, 50n, 500n])('shrink once to a rule that allows adds of %d', async (deltaMax) => {
    const counter = new FaultyCounter();
    counter.deltaMax = deltaMax;
    expect(await takeInTurn(new BlockAllocator(counter, 'orders'), 3_000)).toBe(3_000n);
    expect(counter.deltas.filter((delta) => delta > deltaMax).length).toBeLessThan(8);
  });

  it('do not stay small after the key has rejected adds of every size', async () => {
    const counter = new FaultyCounter();
    const allocator = new BlockAllocator(counter, 'orders');
    counter.deltaMax = 0n;
    await expect(allocator.next()).rejects.toMatchObject({ reason: 'NOT_FOR_SEQUENCE' });
    counter.deltaMax = INT64_MAX;
    expect([await allocator.next(), counter.value]).toEqual([1n, 100n]);
  });

  it('use up a range to its last number, and continue in the next', async () => {
    const counter = new FaultyCounter();
    counter.ceiling = 1_234n;
    const allocator = new BlockAllocator(counter, 'orders');
    expect(await takeInTurn(allocator, 1_234)).toBe(1_234n);
    await expect(allocator.next()).rejects.toMatchObject({ code: 'rangeExhausted' });
    counter.ceiling = 1_000_000n;
    expect(await allocator.next()).toBe(1_235n);
    expect(counter.deltas.at(-1)).toBe(100n);
  });
});

describe('a caller that waits for a block', () => {
  it.each([
    [10, 1n],
    [1, 2n],
  ])('gives up alone: with blockSize %d, the next gets %d', async (blockSize, number) => {
    const allocator = new BlockAllocator(new FaultyCounter(), 'orders', { blockSize });
    const controller = new AbortController();
    const { signal } = controller;
    const [first, second] = [allocator.next({ signal }), allocator.next()];
    controller.abort();
    await expect(first).rejects.toMatchObject({ code: 'cancelled' });
    expect(await second).toBe(number);
    await expect(allocator.next({ signal })).rejects.toMatchObject({ code: 'cancelled' });
    expect(await allocator.next()).toBe(number + 1n);
  });

  it('outlasts the timeout of a write if it has its own', async () => {
    const counter = new FaultyCounter();
    counter.faults = ['notProposed'];
    expect(await new BlockAllocator(counter, 'orders').next({ timeoutMs: 600_000 })).toBe(1n);
  });

  it('is rejected if too many wait', async () => {
    const allocator = new BlockAllocator(new FaultyCounter(), 'orders');
    await expect(take(allocator, 1_001)).rejects.toMatchObject({ code: 'busy' });
  });
});

it('evicts only the allocators that are not in use, and repeats no number', async () => {
  const cache = new AllocatorCache(new FaultyCounter());
  const [busy, idle] = [cache.get('busy', {}), cache.get('idle', {})];
  await idle.next();
  for (let other = 0n; other < 20_000n; other++) {
    cache.get(other, {});
    if (other % 9_000n === 0n) cache.get('busy', {});
  }
  expect(cache.get('busy', {})).toBe(busy);
  expect([await cache.get('idle', {}).next(), await idle.next()]).toEqual([101n, 2n]);
});
