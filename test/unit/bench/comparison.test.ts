import { expect, it } from '@jest/globals';
import { goalsOf } from '../../bench/comparison/figures.ts';
import { chartOf, markdownOf } from '../../bench/comparison/report.ts';
import type { CountingSlot, SystemId, Workload } from '../../bench/comparison/workloads.ts';
import { svgOf } from '../../bench/report/chart.ts';
import { holds } from '../../bench/report/verdict.ts';

/** Returns one slot per round, with these throughputs. */
function slotsOf(
  system: SystemId,
  workload: Workload,
  rates: readonly number[],
  changes: Partial<CountingSlot> = {},
): CountingSlot[] {
  const common = {
    seconds: 1,
    p50Us: 500,
    p99Us: 2_000,
    failures: 0,
    discrepancy: 0,
  };
  return rates.map((operations) => ({
    part: 'resp',
    system,
    workload,
    operations,
    ...common,
    ...changes,
  }));
}

const slots = [
  ...slotsOf('own', 'leader', [200, 400, 900]),
  ...slotsOf('valkey', 'pipelined', [10, 20, 30]),
  ...slotsOf('valkey', 'apart', [100, 400, 300]),
  ...slotsOf('valkey', 'asynchronous', [800, 1_600, 3_600]),
  ...slotsOf('valkey', 'unreplicated', [100, 200, 450], { p99Us: 1_000 }),
];

it('compares with the faster form of synced Valkey, by the median ratio of the rounds', () => {
  expect(goalsOf({ slots, memory: [] })).toMatchObject([
    { what: expect.stringContaining('synced Valkey'), measured: 2 },
    { what: 'Failed calls', measured: 0 },
    { measured: 0 },
  ]);
});

it.each([{ failures: 1 }, { discrepancy: 1 }, { discrepancy: -1 }])(
  'misses a goal if one slot has %j',
  (fault) => {
    const faulty = [...slots, ...slotsOf('valkey', 'singleApart', [5], fault)];
    expect(goalsOf({ slots, memory: [] }).every(holds)).toBe(true);
    expect(goalsOf({ slots: faulty, memory: [] }).every(holds)).toBe(false);
  },
);

it('lists a comparison as lost if the throughput is lower or the latency is higher', () => {
  const [, losses = ''] = markdownOf({ slots, memory: [] }).split('### ');
  expect(losses).toMatch(/asynchronous +\| 0\.25 /);
  expect(losses).toMatch(/no WAITAOF +\| 2\.00 .* 2\.0 \/ 1\.0 /);
  expect(losses).not.toContain('WAITAOF apart');
});

it('plots only the parts that were measured', () => {
  const svg = svgOf(chartOf({ slots, memory: [] }));
  expect(svg).toContain('1,600 (p99 2.0 ms)');
  expect(svg).not.toContain('gRPC');
});
