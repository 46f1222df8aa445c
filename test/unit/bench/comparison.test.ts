import { expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { compare } from '../../bench/comparison/figures.ts';
import { markdownOf } from '../../bench/comparison/report.ts';
import { chartOf, comparisonOf } from '../../bench/recording/summary.ts';
import {
  workloadsOf,
  type CountingSlot,
  type Setup,
  type Workload,
} from '../../bench/comparison/workloads.ts';

/** Returns one slot per round, with these throughputs. */
function slotsOf(
  setup: Setup,
  workload: Workload,
  rates: readonly number[],
  changes: Partial<CountingSlot> = {},
): CountingSlot[] {
  const common = { seconds: 1, p50Us: 500, p99Us: 2_000, failures: 0, discrepancy: 0 };
  return rates.map((operations, round) => {
    return { setup, workload, start: 1, round, operations, ...common, ...changes };
  });
}

const runOf = (some: readonly CountingSlot[]) => ({ slots: some, warmUps: [], memory: [] });

const slots = [
  ...slotsOf('own', 'incr', [200, 400, 900]),
  ...slotsOf('pipelined', 'incr', [10, 20, 30]),
  ...slotsOf('apart', 'incr', [100, 400, 225]),
  ...slotsOf('asynchronous', 'incr', [800, 1_600, 3_600]),
  ...slotsOf('own', 'get', [200, 400, 900]),
  ...slotsOf('valkey', 'get', [100, 200, 450], { p99Us: 1_000 }),
];

it('compares with the faster form of synced Valkey, by the mean ratio of the rounds', () => {
  const compared = compare({ workload: 'incr', others: ['pipelined', 'apart'] }, slots);
  expect(compared).toMatchObject({
    other: { workload: 'incr', setup: 'apart' },
    ratio: { value: expect.closeTo(2) },
  });
});

it('reports the processor time of the leader and of all servers for each operation', () => {
  const some = slotsOf('own', 'incr', [1_000], { serverCpuUs: [20_000, 5_000, 6_000] });
  expect(markdownOf(runOf(some))).toMatch(/INCR +\| Atomicraft +\| 20 +\| 31 /);
});

it("divides the leader's time for an add by that for the baseline's unary Add", () => {
  const serverCpuUs = [100_000, 1, 1];
  const markdown = markdownOf(
    runOf([
      ...slotsOf('baseline', 'stock', [1_000], { serverCpuUs }),
      ...slotsOf('own', 'stock', [500], { serverCpuUs }),
      ...slotsOf('own', 'batch-16', [4_000], { serverCpuUs }),
    ]),
  );
  expect(markdown).toMatch(/\(Add; CAS for etcd\) +\| Baseline +\| 2 /);
  expect(markdown).toMatch(/Batch of 16 [^|]+\| Baseline +\| 0\.25 /);
});

it('selects workloads by their names and by their parts', () => {
  expect(workloadsOf(['grpc', 'get', 'stock'])).toEqual([
    'get',
    'client',
    'stock',
    'stock-get',
    'batch-16',
    'batch-128',
  ]);
});

it('reports each ratio with its error', () => {
  expect(markdownOf(runOf(slots))).toMatch(/INCR +\| Asynchronous Valkey +\| 0\.25 ±0 % /);
});

/** Expects each ratio in a table to be the quotient of the two figures before it, apart from rounding. */
function expectQuotients(markdown: string): void {
  const rows = [...markdown.matchAll(/\| ([\d,.]+)[^|\n]*\|[^|\n]+: ([\d,.]+)[^|\n]*\| ([\d.]+)/g)];
  expect(rows).not.toEqual([]);
  const wrong = rows.filter(([, ...cells]) => {
    const [ours = 0, theirs = 0, ratio = 0] = cells.map((cell) => Number(cell.replaceAll(',', '')));
    // Each of the three numbers has three significant digits.
    return Math.abs(ours / theirs / ratio - 1) > 0.015;
  });
  expect(wrong.map(([row]) => row)).toEqual([]);
}

it.each([1, 3])(
  'gives ratios that agree with the figures beside them, with %i starts',
  (length) => {
    // The median of these ratios is 2, but the ratio of the medians is 1.
    const some = Array.from({ length }, (_, at) => at + 1).flatMap((start) => [
      ...slotsOf('own', 'incr', [200, 400, 900 * start], { start }),
      ...slotsOf('apart', 'incr', [100, 800, 400], { start }),
    ]);
    expectQuotients(comparisonOf(runOf(some)));
  },
);

it('has recorded ratios that agree with the figures beside them', () => {
  expectQuotients(readFileSync('docs/reference/performance.md', 'utf8'));
});

it('plots only the faster form of synced Valkey', () => {
  const { panels } = chartOf(runOf(slots));
  expect(panels.map(({ title }) => title)).toEqual([
    'INCR',
    'Linearizable GET',
    expect.stringContaining('memory'),
  ]);
  expect(panels[0]?.bars.map(({ value }) => Math.round(value))).toEqual([416, 208, 1_664]);
});
