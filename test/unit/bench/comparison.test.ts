import { expect, it } from '@jest/globals';
import { compare, goalsOf } from '../../bench/comparison/figures.ts';
import { chartOf, markdownOf } from '../../bench/comparison/report.ts';
import {
  workloadsOf,
  type CountingSlot,
  type PeakMemory,
  type Setup,
  type Workload,
} from '../../bench/comparison/workloads.ts';
import { svgOf } from '../../bench/report/chart.ts';
import { holds } from '../../bench/report/verdict.ts';

/** Returns one slot per round, with these throughputs. */
function slotsOf(
  setup: Setup,
  workload: Workload,
  rates: readonly number[],
  changes: Partial<CountingSlot> = {},
): CountingSlot[] {
  const common = { seconds: 1, p50Us: 500, p99Us: 2_000, failures: 0, discrepancy: 0 };
  return rates.map((operations, round) => {
    return { setup, workload, round, operations, ...common, ...changes };
  });
}

const allHold = (some: readonly CountingSlot[]): boolean =>
  goalsOf({ slots: some, memory: [] }).every(holds);

const slots = [
  ...slotsOf('own', 'incr', [200, 400, 900]),
  ...slotsOf('pipelined', 'incr', [10, 20, 30]),
  ...slotsOf('apart', 'incr', [100, 400, 300]),
  ...slotsOf('asynchronous', 'incr', [800, 1_600, 3_600]),
  ...slotsOf('own', 'get', [200, 400, 900]),
  ...slotsOf('valkey', 'get', [100, 200, 450], { p99Us: 1_000 }),
];

it('compares with the faster form of synced Valkey, by the median ratio of the rounds', () => {
  const compared = compare({ workload: 'incr', others: ['pipelined', 'apart'] }, slots);
  expect(compared).toEqual({ other: { workload: 'incr', setup: 'apart' }, ratio: 2 });
});

it('compares only slots of the same round if a row has skipped some', () => {
  const some = [...slots, ...slotsOf('own', 'spread', [600], { round: 2 })];
  expect(compare({ workload: 'spread', others: ['apart'], on: 'incr' }, some)?.ratio).toBe(2);
  const fewer = [...slots, ...slotsOf('baseline', 'incr', [300], { round: 2 })];
  expect(compare({ workload: 'incr', others: ['baseline'] }, fewer)?.ratio).toBe(3);
});

it.each([{ failures: 1 }, { discrepancy: 1 }, { discrepancy: -1 }])(
  'misses a goal if one slot has %j',
  (fault) => {
    expect(allHold(slots)).toBe(true);
    expect(allHold([...slots, ...slotsOf('apart', 'single', [5], fault)])).toBe(false);
  },
);

it.each([
  ['incr', 121, true],
  ['incr', 119, false],
  ['transaction', 121, false],
  ['sequence', 2_001, true],
  ['sequence', 1_999, false],
] as const)('checks %s at %i percent of the baseline: %s', (workload, rate, expected) => {
  const some = [...slotsOf('own', workload, [rate]), ...slotsOf('baseline', workload, [100])];
  expect(allHold(some)).toBe(expected);
});

it.each([
  [2_390, true],
  [2_410, false],
])('checks a p99 of %i µs under a light load beside 2,000: %s', (p99Us, expected) => {
  const some = [
    ...slotsOf('own', 'paced', [200], { p99Us }),
    ...slotsOf('baseline', 'paced', [200]),
  ];
  expect(allHold(some)).toBe(expected);
});

it.each([
  [5_001, true],
  [4_999, false],
])('checks an allowance at %i percent of add: %s', (rate, expected) => {
  const some = [...slotsOf('own', 'allowance', [rate]), ...slotsOf('own', 'add', [100])];
  expect(allHold(some)).toBe(expected);
});

it('reports the processor time of the leader and of all servers for each operation', () => {
  const some = slotsOf('own', 'incr', [1_000], { serverCpuUs: [20_000, 5_000, 6_000] });
  expect(markdownOf({ slots: some, memory: [] })).toMatch(
    /INCR +\| Atomicraft +\| 20\.0 +\| 31\.0 /,
  );
});

it.each([
  [{ logged: 0 }, true],
  [{ logged: 1 }, false],
  [{}, false],
])('checks fast rejections with %j: %s', (changes, expected) => {
  const ours = slotsOf('own', 'rejected', [400, 800, 1_800], changes);
  const earlier = slotsOf('baseline', 'rejected', [1, 1, 1], { logged: 1 });
  expect(allHold([...slots, ...ours, ...earlier])).toBe(expected);
});

it.each([
  [[300, 400, 2_000], 100, true],
  [[640], 500, true],
  [[660], 500, false],
])('checks pauses of %j ms beside a baseline of %i ms: %s', (pausesMs, baselineMs, expected) => {
  const ours = pausesMs.flatMap((longestGapMs) => slotsOf('own', 'killed', [1], { longestGapMs }));
  const earlier = slotsOf('baseline', 'killed', [1], { longestGapMs: baselineMs });
  expect(allHold([...ours, ...earlier])).toBe(expected);
});

it("divides our peak memory by the baseline's", () => {
  const memory: PeakMemory[] = [
    { part: 'resp', system: 'own', resident: 120, anonymous: 1 },
    { part: 'resp', system: 'baseline', resident: 150, anonymous: 1 },
    { part: 'scripts', system: 'own', resident: 140, anonymous: 1 },
    { part: 'grpc', system: 'own', resident: 110, anonymous: 1 },
    { part: 'grpc', system: 'baseline', resident: 160, anonymous: 1 },
  ];
  expect(goalsOf({ slots: [], memory })[0]).toMatchObject({ measured: 0.875, atMost: 1.1 });
});

it('selects workloads by their names and by their parts', () => {
  expect(workloadsOf(['grpc', 'get', 'stock'])).toEqual(['get', 'client', 'stock']);
});

it('lists a comparison as lost if the throughput is lower or the latency is higher', () => {
  const [, wins = '', losses = ''] = markdownOf({ slots, memory: [] }).split('### ');
  expect(losses).toMatch(/INCR +\| Asynchronous Valkey +\| 0\.25 /);
  expect(losses).toMatch(/GET +\| Valkey +\| 2\.00 .* 2\.0 \/ 1\.0 /);
  expect(losses).not.toContain('WAITAOF apart');
  expect(wins).toContain('WAITAOF apart');
});

it('plots the form of synced Valkey that the tables name, even if its median rate is lower', () => {
  const close = [
    ...slotsOf('own', 'incr', [100, 200, 400]),
    ...slotsOf('pipelined', 'incr', [50, 210, 300]),
    ...slotsOf('apart', 'incr', [100, 190, 400]),
  ];
  const svg = svgOf(chartOf({ slots: close, memory: [] }));
  expect([svg.includes('>190 (p99'), svg.includes('>210 (p99')]).toEqual([true, false]);
});

it('plots only what was measured, and only the faster form of synced Valkey', () => {
  const svg = svgOf(chartOf({ slots, memory: [] }));
  expect(svg).toContain('1,600 (p99 2.0 ms)');
  expect(svg).toContain('>300 (p99');
  expect(svg).not.toContain('>20 (p99');
  expect(svg).not.toContain('gRPC');
});
