import { expect, it } from '@jest/globals';
import { hash } from 'node:crypto';
import { changesOf, failuresOfRun } from '../../bench/comparison/verdict.ts';
import {
  WORKLOAD_NAMES,
  type CountingSlot,
  type Measurements,
  type PeakMemory,
  type Workload,
} from '../../bench/comparison/workloads.ts';

const STARTS = [1, 2, 3, 4, 5, 6, 7, 8];
const ROUNDS = [1, 2, 3];
const EMPTY: Measurements = { slots: [], warmUps: [], memory: [] };

/** Returns a log-normal factor that depends only on `key`. */
function noise(deviation: number, ...key: readonly (string | number)[]): number {
  const bytes = hash('sha1', key.join(), 'buffer');
  const uniform = (at: number): number => (bytes.readUInt32LE(at) + 1) / 2 ** 32;
  const normal = Math.sqrt(-2 * Math.log(uniform(0))) * Math.cos(2 * Math.PI * uniform(4));
  return Math.exp(deviation * normal);
}

function slotAt(speed: number, fields: Partial<CountingSlot>): CountingSlot {
  return {
    workload: 'incr',
    setup: 'own',
    start: 1,
    round: 1,
    seconds: 1,
    operations: 10_000 * speed,
    p50Us: 2_000 / speed,
    p99Us: 6_000 / speed,
    longestGapMs: 300 / speed,
    failures: 0,
    discrepancy: 0,
    ...fields,
  };
}

/** Simulates a run with a baseline, in which the machine, each process and each slot vary in speed. */
function simulate(seed: number, ownSpeeds: Partial<Record<Workload, number>> = {}): Measurements {
  const slotsOf = (workload: Workload, setup: 'own' | 'baseline', start: number) => {
    const program = setup === 'own' ? (ownSpeeds[workload] ?? 1) : 1;
    const ofProcess = noise(0.05, seed, workload, setup, start);
    return ROUNDS.map((round) => {
      const ofMachine = 1 / (start * round);
      const ofSlot = noise(0.02, seed, workload, setup, start, round);
      return slotAt(program * ofProcess * ofMachine * ofSlot, { workload, setup, start, round });
    });
  };
  const slots = WORKLOAD_NAMES.flatMap((workload) =>
    STARTS.flatMap((start) => [
      ...slotsOf(workload, 'own', start),
      ...slotsOf(workload, 'baseline', start),
    ]),
  );
  return { ...EMPTY, slots };
}

it('passes nearly all noisy runs that compare a program with itself', () => {
  const runs = Array.from({ length: 100 }, (_, seed) => failuresOfRun(simulate(seed)));
  expect(runs.filter((failures) => failures.length > 0).length).toBeLessThanOrEqual(3);
});

it.each([
  ['incr', ['INCR: ops/s']],
  ['killed', ['(SIGKILL): pause']],
  ['paced', ['a second: p50', 'a second: p99']],
] as const)(
  'fails if %s loses a quarter of its speed, and passes if it gains',
  (workload, rows) => {
    expect(failuresOfRun(simulate(1, { [workload]: 0.75 }))).toEqual(
      rows.map((row) => expect.stringContaining(row)),
    );
    const faster = simulate(1, { [workload]: 1.4 });
    expect(failuresOfRun(faster)).toEqual([]);
    expect(changesOf(faster).filter(({ verdict }) => verdict === 'better')).toHaveLength(
      rows.length,
    );
  },
);

it('finds a regression although one slot has stalled', () => {
  const { slots } = simulate(1, { transaction: 0.75 });
  const stalled = slots.map((slot, at) => (at === 0 ? { ...slot, operations: 0 } : slot));
  expect(failuresOfRun({ ...EMPTY, slots: stalled })).toHaveLength(1);
});

it.each([
  [90, 0],
  [101, 0],
  [110, 1],
])("judges a peak of %i MiB beside the baseline's 100", (resident, failures) => {
  const memory = STARTS.flatMap((start): PeakMemory[] => [
    { start, part: 'resp', system: 'own', resident, anonymous: 1 },
    { start, part: 'resp', system: 'baseline', resident: 100, anonymous: 1 },
  ]);
  expect(failuresOfRun({ ...EMPTY, memory })).toHaveLength(failures);
});

it('passes at any speed without a baseline', () => {
  const slots = [slotAt(0.01, {}), slotAt(1, { setup: 'pipelined' })];
  expect(failuresOfRun({ ...EMPTY, slots })).toEqual([]);
});

it.each([
  [{ failures: 1 }, 'failed calls: 1'],
  [{ discrepancy: 1 }, 'the total is wrong by 1'],
  [{ discrepancy: -1 }, 'the total is wrong by -1'],
])('fails if a slot or a warm-up has %j', (fault, reason) => {
  const faulty = [slotAt(1, fault)];
  const expected = [`INCR, Atomicraft, start 1, round 1: ${reason}`];
  expect(failuresOfRun({ ...EMPTY, slots: faulty })).toEqual(expected);
  expect(failuresOfRun({ ...EMPTY, warmUps: faulty })).toEqual(expected);
});
