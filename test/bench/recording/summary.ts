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
} from '../comparison/figures.ts';
import {
  SETUP_NAMES,
  SYNCED,
  type Measurements,
  type Row,
  type Setup,
  type SystemId,
  type Workload,
} from '../comparison/workloads.ts';

type Compared = Pairing & { readonly title: string };

const WRITE: Compared = { title: '`INCR`', workload: 'incr', others: SYNCED };
const READ: Compared = { title: 'Linearizable `GET`', workload: 'get', others: ['valkey'] };
const STOCK: Compared = {
  title: '`Add` by a stock gRPC client',
  workload: 'stock',
  others: ['etcd'],
};

const COMPARED: readonly Compared[] = [
  WRITE,
  { ...WRITE, others: ['asynchronous'] },
  READ,
  STOCK,
  { title: 'Adds in a `Batch` of 16', workload: 'batch-16', others: ['etcd'] },
];

/** The README and the chart have only a write, a read and a gRPC call. */
const MAIN = [WRITE, READ, STOCK];

const EXPECTED: readonly (readonly [Workload, title: string])[] = [
  ['incr', '`INCR`, 64 connections'],
  ['single', '`INCR`, one connection'],
  ['pipeline', '`INCR`, 64 pipelines of 16'],
  ['get', '`GET`, 64 connections'],
  ['add', '`add`, 64 callers of our client'],
  ['allowance', 'Allowance, decided in the client'],
];

const PAUSES: readonly (readonly [Workload, title: string])[] = [
  ['stopped', 'shuts down'],
  ['killed', 'crashes'],
  ['frozen', 'stops responding'],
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

/** The rows that `comparisonOf`, `expectationsOf`, `headlineOf` and `chartOf` need. Some are repeated. */
export const THROUGHPUT_ROWS: readonly Row[] = [
  ...EXPECTED.map(([workload]) => own(workload)),
  ...COMPARED.flatMap(({ workload, others, on = workload }) => [
    own(workload),
    ...others.map((setup) => ({ workload: on, setup })),
  ]),
];

/** The rows that `pausesOf` needs. */
export const PAUSE_ROWS: readonly Row[] = PAUSES.map(([workload]) => own(workload));

function nameOf({ workload, setup }: Row): string {
  return workload.startsWith('batch') ? "etcd's puts in a transaction" : LABELS[setup].name;
}

function comparedIn({ slots }: Measurements, pairings = COMPARED) {
  return pairings.flatMap((pairing) => {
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

function comparedRows(measurements: Measurements, pairings = COMPARED): readonly string[][] {
  const cell = cellsOf(measurements);
  return comparedIn(measurements, pairings).map(({ title, workload, other, ratio }) => [
    title,
    cell(own(workload), rateOf, '/s'),
    `${nameOf(other)}: ${cell(other, rateOf, '/s')}`,
    withError(ratio),
  ]);
}

/** Returns the table that compares us with Valkey and etcd. */
export function comparisonOf(measurements: Measurements): string {
  const cell = cellsOf(measurements);
  const memory = (system: SystemId): string => withError(residentOf(measurements, system), ' MiB');
  const processor = (row: Row): string => cell(row, leaderCpuUsOf, ' µs');
  return table([
    ['Load, with 64 callers at all members', 'Atomicraft', 'Compared with', 'Ratio'],
    ...comparedRows(measurements),
    [
      "Leader's processor time for an `INCR`",
      processor(own('incr')),
      `${SYNCED_VALKEY.name}: ${processor({ workload: 'incr', setup: 'pipelined' })}`,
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

/** Returns the table of our own throughput and latency. */
export function expectationsOf(measurements: Measurements): string {
  const cell = cellsOf(measurements);
  return table([
    ['Load', 'Throughput', 'Median latency', '99th percentile'],
    ...EXPECTED.map(([workload, title]) => [
      title,
      cell(own(workload), rateOf, '/s'),
      cell(own(workload), p50MsOf, ' ms'),
      cell(own(workload), p99MsOf, ' ms'),
    ]),
  ]);
}

/** Returns the table of the pauses in a failover. */
export function pausesOf(measurements: Measurements): string {
  const cell = cellsOf(measurements);
  return table([
    ['When the leader', 'Writes pause for'],
    ...PAUSES.map(([workload, title]) => [title, cell(own(workload), pauseSecondsOf, ' s')]),
  ]);
}

/** Returns the README's table of the Redis port and of stock gRPC. */
export function headlineOf(measurements: Measurements): string {
  return table([
    ['Redis port and stock gRPC', 'Atomicraft', 'Compared with', 'Ratio'],
    ...comparedRows(measurements, MAIN),
  ]);
}

/** Returns a bar chart of the throughput and memory in `comparisonOf`. */
export function chartOf(measurements: Measurements): BarChart {
  const barOf = (row: Row) => {
    const rate = figureOf(slotsOf(row, measurements.slots), rateOf);
    return { ...LABELS[row.setup], value: rate.value, text: withError(rate, '/s') };
  };
  const charted = comparedIn(measurements).filter(({ workload }) =>
    MAIN.some((one) => one.workload === workload),
  );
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
