// The selection of results that the documents show.
import type { BarChart } from '../report/chart.ts';
import { withError } from '../report/estimate.ts';
import { table } from '../report/table.ts';
import {
  compare,
  figureOf,
  leaderCpuUsOf,
  p50MsOf,
  p99MsOf,
  pauseSecondsOf,
  peakOf,
  rateOf,
  slotsOf,
  type Figure,
  type Pairing,
} from './figures.ts';
import {
  SETUP_NAMES,
  SYNCED,
  type Measurements,
  type Row,
  type Setup,
  type SystemId,
  type Workload,
} from './workloads.ts';

const COMPARED: readonly (Pairing & { readonly title: string })[] = [
  { title: '`INCR`', workload: 'incr', others: SYNCED },
  { title: '`INCR`', workload: 'incr', others: ['asynchronous'] },
  { title: '`INCR`, with callers at all members', workload: 'spread', others: SYNCED, on: 'incr' },
  { title: '`MULTI`, `INCR`, `PEXPIRE`, `EXEC`', workload: 'transaction', others: SYNCED },
  { title: "A limiter's Lua script", workload: 'script', others: SYNCED },
  { title: 'Taking and releasing a `SET NX` lock', workload: 'lock', others: SYNCED },
  { title: 'Linearizable `GET`', workload: 'get', others: ['valkey'] },
  { title: '`Add` by a stock gRPC client', workload: 'stock', others: ['etcd'] },
  { title: 'Adds in a `Batch` of 16', workload: 'batch-16', others: ['etcd'] },
  { title: 'Adds in a `Batch` of 128', workload: 'batch-128', others: ['etcd'] },
  { title: 'Compare-and-swap, batched by our client', workload: 'client', others: ['etcd'] },
];

/** The chart is also in the README, so it has only a write, a read and a gRPC call. */
const CHARTED: ReadonlySet<Workload> = new Set(['incr', 'get', 'stock']);

const EXPECTED: readonly (readonly [Workload, title: string])[] = [
  ['single', '`INCR`, one connection'],
  ['incr', '`INCR`, 64 connections'],
  ['many', '`INCR`, 1,000 connections'],
  ['pipeline', '`INCR`, 64 pipelines of 16'],
  ['throttle', '`CL.THROTTLE`, 64 connections'],
  ['get', '`GET`, 64 connections'],
  ['add', '`add`, 64 callers of our client'],
  ['allowance', 'Allowance, decided in the client'],
  ['allocator', 'Block allocator, in the client'],
];

const SYNCED_VALKEY = { name: 'Valkey, synced to a replica', colour: '#e69f00' };
const LABELS: Readonly<Record<Setup, { name: string; colour: string }>> = {
  own: { name: 'Atomicraft', colour: '#0072b2' },
  baseline: { name: 'Baseline', colour: '#a6cee3' },
  valkey: { name: 'Valkey', colour: '#e69f00' },
  pipelined: SYNCED_VALKEY,
  apart: SYNCED_VALKEY,
  asynchronous: { name: 'Valkey, asynchronous', colour: '#d55e00' },
  etcd: { name: "etcd's compare-and-swap", colour: '#009e73' },
};

const own = (workload: Workload): Row => ({ workload, setup: 'own' });

function nameOf({ workload, setup }: Row): string {
  return workload.startsWith('batch') ? "etcd's puts in a transaction" : LABELS[setup].name;
}

function comparedIn({ slots }: Measurements) {
  return COMPARED.flatMap((pairing) => {
    const compared = compare(pairing, slots);
    return compared === undefined ? [] : [{ ...pairing, ...compared }];
  });
}

function residentOf({ memory }: Measurements, system: SystemId) {
  const peaks = memory.filter((peak) => peak.system === system);
  return peakOf(peaks, 'resident');
}

/** Returns a function that formats a figure of a row. */
function cellsOf({ slots }: Measurements) {
  return (row: Row, figure: Figure, unit: string): string =>
    withError(figureOf(slotsOf(row, slots), figure), unit);
}

/** Returns the table that compares us with Valkey and etcd. */
export function comparisonOf(measurements: Measurements): string {
  const cell = cellsOf(measurements);
  const memory = (system: SystemId): string => withError(residentOf(measurements, system), ' MiB');
  const processor = (setup: Setup): string =>
    cell({ workload: 'incr', setup }, leaderCpuUsOf, ' µs');
  return table([
    ['Load, with 64 callers at the leader', 'Atomicraft', 'Compared with', 'Ratio'],
    ...comparedIn(measurements).map(({ title, workload, other, ratio }) => [
      title,
      cell(own(workload), rateOf, '/s'),
      `${nameOf(other)}: ${cell(other, rateOf, '/s')}`,
      withError(ratio),
    ]),
    [
      "Leader's processor time for an `INCR`",
      processor('own'),
      `${SYNCED_VALKEY.name}: ${processor('pipelined')}`,
      '',
    ],
    [
      'Peak memory of a server',
      memory('own'),
      `Valkey: ${memory('valkey')}; etcd: ${memory('etcd')}`,
      '',
    ],
  ]);
}

/** Returns the tables of our own throughput, latency and pauses. */
export function expectationsOf(measurements: Measurements): string {
  const cell = cellsOf(measurements);
  const loads = table([
    ['Load', 'Throughput', 'Median latency', '99th percentile'],
    ...EXPECTED.map(([workload, title]) => [
      title,
      cell(own(workload), rateOf, '/s'),
      cell(own(workload), p50MsOf, ' ms'),
      cell(own(workload), p99MsOf, ' ms'),
    ]),
  ]);
  const pause = (workload: Workload): string => cell(own(workload), pauseSecondsOf, ' s');
  const pauses = table([
    ['When the leader', 'Writes pause for'],
    ['shuts down', pause('stopped')],
    ['crashes', pause('killed')],
    ['stops responding', pause('frozen')],
  ]);
  return `${loads}\n\n${pauses}`;
}

/** Returns a bar chart of the throughput and memory in `comparisonOf`. */
export function chartOf(measurements: Measurements): BarChart {
  const barOf = (row: Row) => {
    const rate = figureOf(slotsOf(row, measurements.slots), rateOf);
    return { ...LABELS[row.setup], value: rate.value, text: withError(rate, '/s') };
  };
  const charted = comparedIn(measurements).filter(({ workload }) => CHARTED.has(workload));
  const byWorkload = Map.groupBy(charted, ({ workload }) => workload);
  const throughputs = [...byWorkload].map(([workload, rows]) => ({
    title: rows[0]?.title.replaceAll('`', '') ?? '',
    bars: [own(workload), ...rows.map(({ other }) => other)].map(barOf),
  }));
  const peaks = (['own', 'valkey', 'etcd'] as const).map((system) => {
    const peak = residentOf(measurements, system);
    return {
      name: SETUP_NAMES[system],
      colour: LABELS[system].colour,
      value: peak.value,
      text: withError(peak, ' MiB'),
    };
  });
  return {
    panels: [...throughputs, { title: 'Peak memory of a server (less is better)', bars: peaks }],
  };
}
