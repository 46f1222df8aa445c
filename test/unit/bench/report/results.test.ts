import { expect, it } from '@jest/globals';
import { svgOf } from '../../../bench/report/chart.ts';
import {
  comparisonOf,
  markdownOf,
  resultOf,
  throughputChart,
} from '../../../bench/report/results.ts';
import { spreadTable } from '../../../bench/report/spread.ts';
import type { Slot, SlotKind } from '../../../bench/systems/slot.ts';

const CAS: SlotKind = { system: 'atomicraft', operation: 'cas', inFlight: 64 };

const slot = (part: Partial<Slot>): Slot => ({
  ...CAS,
  opsPerSecond: 1_000,
  p50Us: 100,
  p99Us: 200,
  p999Us: 300,
  failures: 0,
  clientCpuUs: 1,
  leaderCpuUs: 2,
  followersCpuUs: 3,
  elected: false,
  syncsPerSecond: 500,
  entriesPerSync: 1,
  leaderMemory: 90,
  ...part,
});

it('reports the median, lowest and highest of the slots of one kind', () => {
  const slots = [
    slot({ opsPerSecond: 9_000, p50Us: 90 }),
    slot({ opsPerSecond: 1_000, p50Us: 10 }),
    slot({ opsPerSecond: 5_000, p50Us: 70 }),
    slot({ opsPerSecond: 77_777, inFlight: 1 }),
    slot({ opsPerSecond: 88_888, operation: 'get' }),
    slot({ opsPerSecond: 99_999, system: 'etcd' }),
  ];
  expect(resultOf(CAS, slots)).toMatchObject({
    slots: 3,
    opsPerSecond: 5_000,
    opsPerSecondLowest: 1_000,
    opsPerSecondHighest: 9_000,
    p50Us: 70,
    leaderMemory: 90,
  });
});

it('takes the mean of the two middle slots when their number is even', () => {
  const slots = [1, 2, 4, 100].map((opsPerSecond) => slot({ opsPerSecond }));
  expect(resultOf(CAS, slots).opsPerSecond).toBe(3);
});

it("sums failures, and sums each slot's CPU times before taking the median", () => {
  const slots = [
    slot({ failures: 2, clientCpuUs: 1, leaderCpuUs: 9, followersCpuUs: 0.04 }),
    slot({ failures: 0, clientCpuUs: 5, leaderCpuUs: 1, followersCpuUs: 2.06 }),
    slot({ failures: 3, clientCpuUs: 9, leaderCpuUs: 5, followersCpuUs: 4 }),
  ];
  const { failures, cpuUsPerOp } = resultOf(CAS, slots);
  expect(failures).toBe(5);
  expect(cpuUsPerOp).toEqual({ client: 5, leader: 5, followers: 2.1, all: 10 });
});

it('prints one aligned row per kind in the speed and cost tables', () => {
  const text = markdownOf([resultOf(CAS, [slot({ opsPerSecond: 12_345 })])]);
  const tables = text.split('\n\n').map((one) => one.split('\n'));
  expect(tables).toHaveLength(2);
  for (const lines of tables) {
    expect(lines).toHaveLength(3);
    expect(new Set(lines.map((line) => line.length)).size).toBe(1);
  }
  expect(tables[0]?.[2]).toContain(
    '| atomicraft | cas       | 64        | 12,345 (12,345 to 12,345)',
  );
});

it("compares each system with the peer's slot from the same round", () => {
  const slots = [
    slot({ opsPerSecond: 9_000, p50Us: 50 }),
    slot({ system: 'etcd' }),
    slot({ inFlight: 1 }),
    // In this round the machine is slow for both systems.
    slot({ opsPerSecond: 800, p50Us: 500 }),
    slot({ system: 'etcd', opsPerSecond: 100, p50Us: 1_000 }),
    slot({ opsPerSecond: 7_000, p50Us: 60 }),
    slot({ system: 'etcd' }),
  ];
  const lines = comparisonOf(slots, 'etcd').split('\n');
  expect(lines).toHaveLength(3);
  expect(lines[2]).toMatch(/^\| atomicraft \| cas +\| 64 +\| 8.00 +\| 0.50 \| 1.00 \| 1.00 \|$/);
});

it('draws a line for each system, with a gap where it was not measured', () => {
  const results = [
    resultOf(CAS, [slot({ opsPerSecond: 9_000 })]),
    resultOf({ ...CAS, inFlight: 1 }, [slot({ inFlight: 1, opsPerSecond: 700 })]),
    resultOf({ ...CAS, system: 'etcd' }, [slot({ system: 'etcd' })]),
  ];
  const chart = throughputChart(results);
  expect(chart.steps).toEqual(['64', '1']);
  expect(chart.lines).toEqual(
    new Map([
      ['atomicraft cas', [9_000, 700]],
      ['etcd cas', [1_000, undefined]],
    ]),
  );
  const svg = svgOf(chart);
  for (const text of ['<svg', 'atomicraft cas', 'etcd cas', 'operations in flight']) {
    expect(svg).toContain(text);
  }
});

it('shows the median and range of each measured system', () => {
  const lines = spreadTable('ms', [
    { system: 'atomicraft', values: [1_900, 1_100, 1_300] },
    { system: 'etcd', values: [] },
  ]).split('\n');
  expect(lines).toHaveLength(3);
  expect(lines.at(-1)?.replaceAll(' ', '')).toBe('|atomicraft|3|1,300|1,100|1,900|');
});
