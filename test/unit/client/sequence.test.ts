import { describe, expect, it } from '@jest/globals';
import { setImmediate as nextTurn } from 'node:timers/promises';
import fc from 'fast-check';
import { AtomicError } from '../../../client/errors/atomic-error.ts';
import { Sequence } from '../../../client/sequence.ts';
import { INT64_MAX, type Key } from '../../../proto/counters/operation.ts';

type Fault = 'none' | 'notProposed' | 'unknown';

/** One counter whose writes fail as listed in `faults`. A write of unknown outcome is applied. */
class FaultyCounter {
  value = 0n;
  faults: Fault[] = [];
  readonly deltas: bigint[] = [];

  async add(_key: Key, delta: bigint, { min }: { readonly min: bigint }) {
    this.deltas.push(delta);
    await nextTurn();
    const outcome = this.faults.shift() ?? 'none';
    const applied = outcome !== 'notProposed' && this.value + delta >= min;
    if (applied) this.value += delta;
    if (outcome !== 'none') throw new AtomicError('timeout', 'timed out', { outcome });
    return { value: this.value, applied };
  }
}

const take = (sequence: Sequence, count: number): Promise<bigint[]> =>
  Promise.all(Array.from({ length: count }, () => sequence.next()));

describe('Sequence', () => {
  it('starts at 1 and writes once per block', async () => {
    const counter = new FaultyCounter();
    const sequence = new Sequence(counter, 'orders', { blockSize: 3 });
    expect(await take(sequence, 2)).toEqual([1n, 2n]);
    expect(await take(sequence, 2)).toEqual([3n, 4n]);
    expect(counter.deltas).toEqual([3n, 3n]);
  });

  it('serves all waiting callers with one write, and keeps no spare number with blockSize 1', async () => {
    const counter = new FaultyCounter();
    const sequence = new Sequence(counter, 'orders', { blockSize: 1 });
    expect(await take(sequence, 5)).toEqual([1n, 2n, 3n, 4n, 5n]);
    expect(counter.deltas).toEqual([1n, 4n]);
  });

  it('skips a block whose reservation has an unknown outcome', async () => {
    const counter = new FaultyCounter();
    counter.faults = ['unknown'];
    const sequence = new Sequence(counter, 'orders', { blockSize: 10 });
    await expect(sequence.next()).rejects.toMatchObject({ code: 'timeout' });
    expect(await sequence.next()).toBe(11n);
  });

  it('rejects while the counter is below a number that it has returned', async () => {
    const counter = new FaultyCounter();
    const sequence = new Sequence(counter, 'orders', { blockSize: 2 });
    await take(sequence, 2);
    counter.value = 1n;
    await expect(sequence.next()).rejects.toThrow('holds 1, but must hold at least 2');
    expect(counter.value).toBe(1n);
    counter.value = 50n;
    expect(await sequence.next()).toBe(51n);
  });

  it('rejects at the end of int64', async () => {
    const counter = new FaultyCounter();
    counter.value = INT64_MAX - 1n;
    const sequence = new Sequence(counter, 'orders', { blockSize: 1 });
    expect(await sequence.next()).toBe(INT64_MAX);
    await expect(sequence.next()).rejects.toThrow('end of int64');
  });

  it.each([0, -1, 1.5, NaN])('rejects the block size %d', (blockSize) => {
    expect(() => new Sequence(new FaultyCounter(), 'orders', { blockSize })).toThrow('blockSize');
  });

  it('returns unique numbers in call order, with concurrent calls and failed writes', async () => {
    const faults = fc.array(fc.constantFrom<Fault>('none', 'notProposed', 'unknown'));
    const steps = fc.array(fc.constantFrom<0 | 1 | 'wait'>(0, 1, 'wait'), { size: 'medium' });
    const blockSizes = fc.integer({ min: 1, max: 5 });
    await fc.assert(
      fc.asyncProperty(faults, steps, blockSizes, async (failing, script, blockSize) => {
        const counter = new FaultyCounter();
        counter.faults = [...failing];
        const newUser = () => ({
          sequence: new Sequence(counter, 'orders', { blockSize }),
          calls: [] as Promise<bigint[]>[],
        });
        const users = [newUser(), newUser()] as const;
        for (const step of script) {
          if (step === 'wait') await nextTurn();
          else users[step].calls.push(take(users[step].sequence, 1).catch(() => []));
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
