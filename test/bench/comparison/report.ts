import type { BarChart } from '../report/chart.ts';
import { table } from '../report/table.ts';
import { verdictTable } from '../report/verdict.ts';
import { compare, goalsOf, resultsOf, type Pairing, type RowResult } from './figures.ts';
import {
  SYSTEM_NAMES,
  WORKLOADS,
  type CountingSlot,
  type Measurements,
  type Part,
  type PeakMemory,
  type Row,
  type SystemId,
} from './workloads.ts';

/** Every comparison with another system. Those that we lose get a table of their own. */
const PAIRINGS: readonly Pairing[] = [
  { own: 'leader', others: ['pipelined', 'apart'] },
  { own: 'spread', others: ['pipelined', 'apart'] },
  { own: 'leader', others: ['unreplicated'] },
  { own: 'leader', others: ['asynchronous'] },
  { own: 'many', others: ['manyPipelined', 'manyApart'] },
  { own: 'single', others: ['singleApart'] },
  { own: 'single', others: ['singleAsynchronous'] },
  { own: 'script', others: ['scriptPipelined', 'scriptApart'] },
  { own: 'scriptSpread', others: ['scriptPipelined', 'scriptApart'] },
  { own: 'throttle', others: ['scriptPipelined', 'scriptApart'] },
  { own: 'stock', others: ['etcdConnections'] },
  { own: 'client', others: ['etcdClient'] },
  { own: 'clientSingle', others: ['etcdSingle'] },
];

const LOADS_OF_PART: Readonly<Record<Part, string>> = {
  resp: 'all INCR loads',
  scripts: 'all rate limits, with 100,000 keys each',
  grpc: 'all gRPC loads',
};

const COLOURS: Readonly<Record<SystemId, string>> = {
  own: '#0072b2',
  valkey: '#e69f00',
  etcd: '#009e73',
};

export const labelOf = ({ system, workload }: Row): string =>
  `${SYSTEM_NAMES[system]}, ${WORKLOADS[workload]}`;

/** Returns the tables of a run, in the form that docs/reference/performance.md shows. */
export function markdownOf(measurements: Measurements): string {
  const { slots, memory } = measurements;
  return [
    verdictTable(goalsOf(measurements)),
    '### Where we lose',
    'Each comparison with a lower throughput or a higher latency, as ours / theirs:',
    lossTable(slots),
    'Peak resident memory of the largest server, with almost no data unless stated:',
    memoryTable(memory),
    '### All workloads',
    resultTable(resultsOf(slots)),
  ].join('\n\n');
}

function lossTable(slots: readonly CountingSlot[]): string {
  const results = resultsOf(slots);
  const rows = PAIRINGS.flatMap((pairing) => {
    const compared = compare(pairing, slots);
    const ours = results.find(({ workload }) => workload === pairing.own);
    const theirs = results.find(({ workload }) => workload === compared?.other);
    if (compared === undefined || ours === undefined || theirs === undefined) return [];
    const isSlower = ours.p50Us > theirs.p50Us || ours.p99Us > theirs.p99Us;
    if (compared.ratio >= 1 && !isSlower) return [];
    const p50 = `${milliseconds(ours.p50Us)} / ${milliseconds(theirs.p50Us)}`;
    const p99 = `${milliseconds(ours.p99Us)} / ${milliseconds(theirs.p99Us)}`;
    return [[WORKLOADS[ours.workload], labelOf(theirs), compared.ratio.toFixed(2), p50, p99]];
  });
  return table([['Atomicraft', 'compared with', 'throughput', 'p50 ms', 'p99 ms'], ...rows]);
}

function memoryTable(memory: readonly PeakMemory[]): string {
  const rows = memory.map(({ part, system, mebibytes }) => [
    SYSTEM_NAMES[system],
    LOADS_OF_PART[part],
    mebibytes,
  ]);
  return table([['system', 'after', 'MiB'], ...rows]);
}

function resultTable(results: readonly RowResult[]): string {
  const rows = results.map((result) => [
    labelOf(result),
    result.opsPerSecond,
    result.opsPerSecondLowest,
    result.opsPerSecondHighest,
    milliseconds(result.p50Us),
    milliseconds(result.p99Us),
  ]);
  return table([['workload', 'ops/s', 'lowest', 'highest', 'p50 ms', 'p99 ms'], ...rows]);
}

/** Returns a bar chart with a panel for the throughput over each protocol, and one for memory. */
export function chartOf({ slots, memory }: Measurements): BarChart {
  const throughput = (part: Part) =>
    resultsOf(slots)
      .filter((result) => result.part === part)
      .map((result) => ({
        name: labelOf(result),
        value: result.opsPerSecond,
        text: `${result.opsPerSecond.toLocaleString('en-US')} (p99 ${milliseconds(result.p99Us)} ms)`,
        colour: COLOURS[result.system],
      }));
  const peaks = memory.map(({ part, system, mebibytes }) => ({
    name: `${SYSTEM_NAMES[system]}, ${LOADS_OF_PART[part]}`,
    value: mebibytes,
    text: `${mebibytes} MiB`,
    colour: COLOURS[system],
  }));
  const panels = [
    { title: 'Redis protocol: INCR of one key per second', bars: throughput('resp') },
    { title: 'Redis protocol: rate limit calls per second', bars: throughput('scripts') },
    { title: 'gRPC: writes per second', bars: throughput('grpc') },
    { title: 'Peak resident memory of a server (less is better)', bars: peaks },
  ];
  return { panels: panels.filter(({ bars }) => bars.length > 0) };
}

function milliseconds(microseconds: number): string {
  return (microseconds / 1_000).toFixed(microseconds < 1_000 ? 2 : 1);
}
