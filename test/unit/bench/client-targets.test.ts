import { expect, it } from '@jest/globals';
import { cellsOf, type Caller, type Selection } from '../../bench/clients/cells.ts';
import { reportOf } from '../../bench/clients/report.ts';
import { slowerCells, targetsOf } from '../../bench/clients/targets.ts';

const LOCKS: Selection = { clients: ['go'], features: ['lock'], shapes: ['shared'] };

/** Returns the cells with these calls in each round of one second. */
function measured(selection: Selection, rates: Partial<Record<Caller, number[]>>) {
  return cellsOf(selection).map((cell) => ({
    ...cell,
    slots: (rates[cell.caller] ?? []).map((calls) => ({ calls, seconds: 1, cpuSeconds: 0.5 })),
  }));
}

it.each([
  [[300, 610, 900], 'met', 'met'],
  [[150, 310, 450], 'met', 'MISSED'],
  [[100, 400, 400], 'inconclusive', 'inconclusive'],
  [[110, 225, 330], 'MISSED', 'MISSED'],
  [[900], 'inconclusive', 'inconclusive'],
])('judges %j by the ratios within each round', (threads, must, aim) => {
  const adds: Selection = { clients: ['threads'], features: ['add'], shapes: ['shared'] };
  expect(targetsOf(measured(adds, { threads, 'redis-py': [100, 200, 300] }))).toMatchObject([
    { other: 'redis-py', must: { verdict: must }, aim: { verdict: aim } },
  ]);
});

it('names a cell with one caller that is slower beyond the error', () => {
  const single = (go: number[]) =>
    measured({ ...LOCKS, shapes: ['single'] }, { go, 'old-go': [100, 100, 100] });
  expect(slowerCells(single([70, 100, 110]))).toEqual([]);
  const cells = single([80, 80, 80]);
  const report = reportOf({ cells, targets: [], slower: slowerCells(cells), faults: [] });
  expect(report).toContain('- Go: Lock and unlock (One caller, 64 keys): 0.8 ±0 %');
  expect(report).toContain('80/s ±0 %, 6,250 µs');
});

it('gives no verdict for a cell that has failed', () => {
  const cells = measured(
    { ...LOCKS, clients: ['javascript', 'go'] },
    { javascript: [100, 100], 'old-go': [100, 100] },
  );
  expect([...targetsOf(cells), ...slowerCells(cells)]).toEqual([]);
});
