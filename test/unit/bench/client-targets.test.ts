import { expect, it } from '@jest/globals';
import { cellsOf, type Selection, type System } from '../../bench/clients/cells.ts';
import { reportOf } from '../../bench/clients/report.ts';
import { slowerRows, targetsOf } from '../../bench/clients/targets.ts';

const LOCKS: Selection = { clients: ['javascript'], features: ['lock'], shapes: ['shared'] };

/** Returns the cells with these calls in each round of one second. */
function measured(selection: Selection, rates: Partial<Record<System, number[]>>) {
  const slot = { seconds: 1, cpuSeconds: 0.5, serverCpuUs: [8_000, 1_600, 4_800] };
  return cellsOf(selection).map((cell) => ({
    ...cell,
    slots: (rates[cell.system] ?? []).map((calls) => ({ ...slot, calls })),
  }));
}

it.each([
  [[300, 610, 900], 'met', 'met'],
  [[150, 310, 450], 'met', 'MISSED'],
  [[100, 400, 400], 'inconclusive', 'inconclusive'],
  [[90, 185, 270], 'MISSED', 'MISSED'],
  [[900], 'inconclusive', 'inconclusive'],
])('judges %j by the ratios within each round', (own, must, aim) => {
  const adds: Selection = { clients: ['threads'], features: ['add'], shapes: ['shared'] };
  expect(targetsOf(measured(adds, { own, valkey: [100, 200, 300] }))).toMatchObject([
    { other: 'valkey', must: { verdict: must }, aim: { verdict: aim } },
  ]);
});

it('has a must against the release, and only an aim against Valkey', () => {
  const cells = measured(LOCKS, { own: [140, 140], baseline: [100, 100], valkey: [200, 200] });
  expect(targetsOf(cells)).toMatchObject([
    { other: 'baseline', must: { verdict: 'met' }, aim: { verdict: 'MISSED' } },
    { other: 'valkey', must: undefined, aim: { verdict: 'MISSED' } },
  ]);
});

it('counts the difference between the leader and a follower as no error', () => {
  const cells = measured(LOCKS, {
    own: [800, 100, 100, 800, 100, 100],
    valkey: Array<number>(6).fill(100),
  });
  expect(targetsOf(cells)).toMatchObject([
    { ratio: { value: expect.closeTo(2), factor: expect.closeTo(1) } },
  ]);
});

it('names a row with one caller that is slower beyond the error', () => {
  const single = (own: number[]) =>
    measured({ ...LOCKS, shapes: ['single'] }, { own, baseline: [100, 100, 100] });
  expect(slowerRows(single([70, 100, 110]))).toEqual([]);
  const report = reportOf({ cells: single([80, 80, 80]), faults: [] });
  expect(report).toContain('- JavaScript: Lock and unlock (One caller): 0.8 ±0 %');
  expect(report).toMatch(/80\/s ±0 % +\| 6,250 µs +\| 100 µs +\| 40 µs/);
});

it('gives no verdict for a cell that has failed', () => {
  const cells = measured(LOCKS, { valkey: [100, 100], baseline: [100, 100] });
  expect([...targetsOf(cells), ...slowerRows(cells)]).toEqual([]);
});
