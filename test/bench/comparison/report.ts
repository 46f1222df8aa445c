import type { BarChart } from '../report/chart.ts';
import { median } from '../report/median.ts';
import { table } from '../report/table.ts';
import { verdictTable } from '../report/verdict.ts';
import {
  compare,
  goalsOf,
  isRow,
  PAUSE_TOLERANCE,
  pauseSecondsOf,
  rateOf,
  resultsOf,
  rowsOf,
  type Pairing,
  type RowResult,
} from './figures.ts';
import {
  SETUP_NAMES,
  SYNCED,
  SYSTEM_NAMES,
  WORKLOADS,
  type CountingSlot,
  type Measurements,
  type Part,
  type PeakMemory,
  type Row,
  type Setup,
  type Workload,
} from './workloads.ts';

/** Every comparison with another system. */
const PAIRINGS: readonly Pairing[] = [
  { workload: 'transaction', others: SYNCED },
  { workload: 'incr', others: SYNCED },
  { workload: 'incr', others: ['asynchronous'] },
  { workload: 'pipeline', others: SYNCED },
  { workload: 'get', others: ['valkey'] },
  { workload: 'spread', others: SYNCED, on: 'incr' },
  { workload: 'many', others: SYNCED },
  { workload: 'single', others: SYNCED },
  { workload: 'single', others: ['asynchronous'] },
  { workload: 'script', others: SYNCED },
  { workload: 'hot-script', others: SYNCED, on: 'script' },
  { workload: 'throttle', others: SYNCED, on: 'script' },
  { workload: 'lock', others: SYNCED },
  { workload: 'client', others: ['etcd'] },
  { workload: 'stock', others: ['etcd'] },
];

/** Workloads that the plot shows in the panel of the workload that they are compared with. */
const PANEL_OF: Readonly<Partial<Record<Workload, Workload>>> = {
  rejected: 'incr',
  spread: 'incr',
  'hot-script': 'script',
  throttle: 'script',
};

const LOADS_OF_PART: Readonly<Record<Part, string>> = {
  resp: 'Redis loads without scripts',
  scripts: 'scripts and CL.THROTTLE',
  grpc: 'gRPC loads',
  local: 'allowances and sequences',
  failover: 'failovers',
};

const COLOURS: Readonly<Record<Setup, string>> = {
  own: '#0072b2',
  baseline: '#a6cee3',
  valkey: '#e69f00',
  pipelined: '#e69f00',
  apart: '#e69f00',
  asynchronous: '#d55e00',
  etcd: '#009e73',
};

const TOLERANCES =
  `A pause "holds by the baseline" if it is at most ${PAUSE_TOLERANCE.share * 100} % plus ` +
  `${PAUSE_TOLERANCE.seconds} s above the baseline's.`;

/** Returns the line that is printed after a slot. */
export function progressOf(slot: CountingSlot): string {
  const { part, title } = WORKLOADS[slot.workload];
  const logged = slot.logged === undefined ? '' : `, ${slot.logged} in the log`;
  const speed = `${rateOf(slot)}/s, p99 ${milliseconds(slot.p99Us)} ms${logged}`;
  const figure = part === 'failover' ? `${pauseSecondsOf(slot)} s` : speed;
  return `${title}: ${SETUP_NAMES[slot.setup]}: ${figure}`;
}

/** Returns the tables of a run, in the form that docs/reference/performance.md shows. */
export function markdownOf(measurements: Measurements): string {
  const { slots, memory } = measurements;
  const goals = goalsOf(measurements);
  return [
    verdictTable(goals),
    ...(goals.some(({ baselineBound }) => baselineBound !== undefined) ? [TOLERANCES] : []),
    ...section(
      'Where we win',
      'Each comparison with a higher throughput and a lower latency, as ours / theirs:',
      comparisonRows(slots, 'won'),
    ),
    ...section(
      'Where we lose',
      'Each comparison with a lower throughput or a higher latency, as ours / theirs:',
      comparisonRows(slots, 'lost'),
    ),
    ...section(
      'Processor time',
      'Microseconds for each operation, in user and kernel mode:',
      processorRows(slots),
    ),
    ...section(
      'Memory',
      'The peak of the largest server. Anonymous memory is sampled, and excludes mapped files such as the executable.',
      memoryRows(memory),
    ),
    ...section(
      'Pauses',
      'The longest time without a reply, for one Redis connection that sends INCR to a follower:',
      pauseRows(slots),
    ),
    ...section(
      'Latency under a light load',
      'An open loop: each latency counts from the time at which the request was due.',
      pacedRows(slots),
    ),
    ...section(
      'All workloads',
      'Unless stated, 64 connections call the leader, on one key. A pipeline counts as 16 operations with one latency.',
      resultRows(slots),
    ),
  ].join('\n\n');
}

/** The header and the rows of a table. */
type Rows = Parameters<typeof table>[0];

/** Returns the paragraphs of a section, or none if its table has only a header. */
function section(title: string, introduction: string, rows: Rows): readonly string[] {
  return rows.length > 1 ? [`### ${title}`, introduction, table(rows)] : [];
}

function comparisonRows(slots: readonly CountingSlot[], outcome: 'won' | 'lost'): Rows {
  const results = resultsOf(slots);
  const rows = PAIRINGS.flatMap((pairing) => {
    const compared = compare(pairing, slots);
    if (compared === undefined) return [];
    const ours = results.find((row) => isRow(row, { workload: pairing.workload, setup: 'own' }));
    const theirs = results.find((row) => isRow(row, compared.other));
    if (ours === undefined || theirs === undefined) return [];
    const isSlower = ours.p50Us > theirs.p50Us || ours.p99Us > theirs.p99Us;
    if (outcome !== (compared.ratio >= 1 && !isSlower ? 'won' : 'lost')) return [];
    const p50 = `${milliseconds(ours.p50Us)} / ${milliseconds(theirs.p50Us)}`;
    const p99 = `${milliseconds(ours.p99Us)} / ${milliseconds(theirs.p99Us)}`;
    const other = nameBeside(ours.workload, theirs);
    return [[WORKLOADS[ours.workload].title, other, compared.ratio.toFixed(2), p50, p99]];
  });
  return [['workload', 'compared with', 'throughput', 'p50 ms', 'p99 ms'], ...rows];
}

function processorRows(all: readonly CountingSlot[]): Rows {
  const measured = all.filter(
    ({ workload, serverCpuUs }) => workload !== 'paced' && serverCpuUs?.length,
  );
  const rows = rowsOf(measured).map(({ workload, setup, slots }, at, others) => {
    const perOperation = (usOf: (servers: readonly number[]) => number): string =>
      median(
        slots.map(({ serverCpuUs = [], operations }) => usOf(serverCpuUs) / operations),
      ).toFixed(1);
    return [
      others[at - 1]?.workload === workload ? '' : WORKLOADS[workload].title,
      SETUP_NAMES[setup],
      perOperation(([leader = NaN]) => leader),
      perOperation((servers) => servers.reduce((sum, us) => sum + us, 0)),
    ];
  });
  return [['workload', 'system', 'leader or primary', 'all servers'], ...rows];
}

/** Names a row's system, and also its workload if that is not `workload`. */
function nameBeside(workload: Workload, row: Row): string {
  const name = SETUP_NAMES[row.setup];
  return row.workload === workload ? name : `${name}: ${WORKLOADS[row.workload].title}`;
}

function memoryRows(memory: readonly PeakMemory[]): Rows {
  const rows = memory.map(({ part, system, resident, anonymous }) => [
    LOADS_OF_PART[part],
    SYSTEM_NAMES[system],
    resident,
    anonymous,
  ]);
  return [['during', 'system', 'resident MiB', 'anonymous MiB'], ...rows];
}

function pausesOf(all: readonly CountingSlot[]): readonly (Row & { seconds: number[] })[] {
  return rowsOf(all)
    .filter(({ workload }) => WORKLOADS[workload].part === 'failover')
    .map(({ slots, ...row }) => ({ ...row, seconds: slots.map(pauseSecondsOf) }));
}

function pauseRows(slots: readonly CountingSlot[]): Rows {
  const rows = pausesOf(slots).map(({ workload, setup, seconds }) => [
    WORKLOADS[workload].title,
    SETUP_NAMES[setup],
    ...[median(seconds), Math.min(...seconds), Math.max(...seconds)].map((one) => one.toFixed(2)),
  ]);
  return [['event', 'system', 'median s', 'lowest', 'highest'], ...rows];
}

function pacedRows(slots: readonly CountingSlot[]): Rows {
  const rows = resultsOf(slots)
    .filter(({ workload }) => workload === 'paced')
    .map(({ workload, setup, p50Us, p99Us }) => [
      WORKLOADS[workload].title,
      SETUP_NAMES[setup],
      milliseconds(p50Us),
      milliseconds(p99Us),
    ]);
  return [['workload', 'system', 'p50 ms', 'p99 ms'], ...rows];
}

function closedLoopsOf(slots: readonly CountingSlot[]): readonly RowResult[] {
  return resultsOf(slots).filter(({ workload }) => workload !== 'paced');
}

function resultRows(slots: readonly CountingSlot[]): Rows {
  const rows = closedLoopsOf(slots).map((result, at, results) => [
    results[at - 1]?.workload === result.workload ? '' : WORKLOADS[result.workload].title,
    SETUP_NAMES[result.setup],
    result.opsPerSecond,
    result.opsPerSecondLowest,
    result.opsPerSecondHighest,
    milliseconds(result.p50Us),
    milliseconds(result.p99Us),
  ]);
  return [['workload', 'system', 'ops/s', 'lowest', 'highest', 'p50 ms', 'p99 ms'], ...rows];
}

/** Returns a bar chart with a panel for each comparison of throughput, for memory and for pauses. */
export function chartOf({ slots, memory }: Measurements): BarChart {
  const byPanel = Map.groupBy(
    closedLoopsOf(slots),
    ({ workload }) => PANEL_OF[workload] ?? workload,
  );
  const throughputs = [...byPanel].map(([workload, results]) => ({
    title: `${WORKLOADS[workload].title}: operations a second`,
    bars: results
      .filter((result) => !isSlowerSynced(result, slots))
      .map((result) => ({
        name: isSynced(result) ? 'Synced Valkey' : nameBeside(workload, result),
        value: result.opsPerSecond,
        text: `${result.opsPerSecond.toLocaleString('en-US')} (p99 ${milliseconds(result.p99Us)} ms)`,
        colour: COLOURS[result.setup],
      })),
  }));
  const peaks = memory.map(({ part, system, resident, anonymous }) => ({
    name: `${SYSTEM_NAMES[system]}: ${LOADS_OF_PART[part]}`,
    value: resident,
    text: `${resident} (${anonymous} anonymous)`,
    colour: COLOURS[system],
  }));
  const pauses = pausesOf(slots).map(({ workload, setup, seconds }) => ({
    name: `${SETUP_NAMES[setup]}: leader ${workload}`,
    value: median(seconds),
    text: `${median(seconds).toFixed(2)} s`,
    colour: COLOURS[setup],
  }));
  const panels = [
    ...throughputs,
    { title: 'Peak resident MiB of a server (less is better)', bars: peaks },
    { title: 'Longest pause at a Redis client (less is better)', bars: pauses },
  ];
  return { panels: panels.filter(({ bars }) => bars.length > 0) };
}

const isSynced = ({ setup }: Row): boolean => SYNCED.some((one) => one === setup);

/** The chart shows the same form of synced Valkey as the tables. */
function isSlowerSynced(row: Row, slots: readonly CountingSlot[]): boolean {
  const faster = compare({ workload: row.workload, others: SYNCED }, slots)?.other;
  return isSynced(row) && faster !== undefined && !isRow(row, faster);
}

function milliseconds(microseconds: number): string {
  return (microseconds / 1_000).toFixed(microseconds < 1_000 ? 2 : 1);
}
