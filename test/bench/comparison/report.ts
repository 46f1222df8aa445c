import { withError } from '../report/estimate.ts';
import { table } from '../report/table.ts';
import {
  compare,
  figureOf,
  isFailover,
  leaderCpuUsOf,
  p50MsOf,
  p99MsOf,
  pauseSecondsOf,
  peakOf,
  rateOf,
  ratioOf,
  rowsOf,
  serversCpuUsOf,
  type Pairing,
} from './figures.ts';
import { changesOf, faultsOf } from './verdict.ts';
import {
  LOADS_OF_PART,
  SETUP_NAMES,
  SYNCED,
  SYSTEM_NAMES,
  WORKLOADS,
  type CountingSlot,
  type Measurements,
  type PeakMemory,
} from './workloads.ts';

/** Every comparison of throughput, except those with a baseline. */
const PAIRINGS: readonly Pairing[] = [
  { workload: 'transaction', others: SYNCED },
  { workload: 'incr', others: SYNCED },
  { workload: 'incr', others: ['asynchronous'] },
  { workload: 'pipeline', others: SYNCED },
  { workload: 'get', others: ['valkey'] },
  { workload: 'many', others: SYNCED },
  { workload: 'single', others: SYNCED },
  { workload: 'single', others: ['asynchronous'] },
  { workload: 'script', others: SYNCED },
  { workload: 'hot-script', others: SYNCED, on: 'script' },
  { workload: 'throttle', others: SYNCED, on: 'script' },
  { workload: 'lock', others: SYNCED },
  { workload: 'client', others: ['etcd'] },
  { workload: 'stock', others: ['etcd'] },
  { workload: 'batch-16', others: ['etcd'] },
  { workload: 'batch-128', others: ['etcd'] },
  { workload: 'allowance', others: ['own'], on: 'add' },
];

/** Returns the line that is printed after a slot. */
export function progressOf(slot: CountingSlot): string {
  const speed = `${Math.round(rateOf(slot))}/s, p99 ${p99MsOf(slot).toFixed(1)} ms`;
  const figure = isFailover(slot) ? `${pauseSecondsOf(slot)} s` : speed;
  return `${WORKLOADS[slot.workload].title}: ${SETUP_NAMES[slot.setup]}: ${figure}`;
}

/** Returns all tables of a run. Those that decide its exit code come last. */
export function markdownOf(measurements: Measurements): string {
  const { slots, memory } = measurements;
  const faults = faultsOf(measurements);
  return [
    ...section(
      'All workloads',
      'Unless stated, 64 connections call all members, on one key, with TLS and a password. A pipeline or a batch counts as all its operations, with one latency.',
      resultRows(slots),
    ),
    ...section(
      'Processor time',
      'Microseconds for each operation, in user and kernel mode:',
      processorRows(slots),
    ),
    ...section(
      'Cost of an add',
      "The leader's processor time for each add of a stock gRPC client, divided by that for a unary Add:",
      addCostRows(slots),
    ),
    ...section(
      'Cost of a call',
      "The leader's processor time for each call, divided by the baseline's:",
      leaderCostRows(slots),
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
    ...section('Rejected calls', 'A rejected INCREX needs no log entry:', loggedRows(slots)),
    ...section('Ratios', 'Our throughput divided by the other:', ratioRows(slots)),
    ...section(
      'Compared with the baseline',
      "Our figure divided by the baseline's. The limit is this run's error, widened for the number of rows; more --starts narrow it.",
      changeRows(measurements),
    ),
    faults.length === 0
      ? 'No call failed, and every total is exact.'
      : faults.map((fault) => `- FAILED: ${fault}`).join('\n'),
  ].join('\n\n');
}

/** The header and the rows of a table. */
type Rows = Parameters<typeof table>[0];

/** Returns the paragraphs of a section, or none if its table has only a header. */
function section(title: string, introduction: string, rows: Rows): readonly string[] {
  return rows.length > 1 ? [`### ${title}`, introduction, table(rows)] : [];
}

/** Returns the given figures of each measured row. The keys are the columns' titles. */
function figureRows(
  all: readonly CountingSlot[],
  figures: Readonly<Record<string, (slot: CountingSlot) => number>>,
): Rows {
  const rows = rowsOf(all).map(({ workload, setup, slots }, at, others) => [
    others[at - 1]?.workload === workload ? '' : WORKLOADS[workload].title,
    SETUP_NAMES[setup],
    ...Object.values(figures).map((figure) => withError(figureOf(slots, figure))),
  ]);
  return [['workload', 'system', ...Object.keys(figures)], ...rows];
}

function resultRows(slots: readonly CountingSlot[]): Rows {
  const loads = slots.filter((slot) => !isFailover(slot));
  return figureRows(loads, { 'ops/s': rateOf, 'p50 ms': p50MsOf, 'p99 ms': p99MsOf });
}

function processorRows(slots: readonly CountingSlot[]): Rows {
  const measured = slots.filter(
    ({ workload, serverCpuUs }) => workload !== 'paced' && serverCpuUs?.length,
  );
  return figureRows(measured, {
    'leader or primary': leaderCpuUsOf,
    'all servers': serversCpuUsOf,
  });
}

/** Compares with the baseline's unary Add if there is a baseline, and otherwise with our own. */
function addCostRows(slots: readonly CountingSlot[]): Rows {
  const setup = slots.some((slot) => slot.setup === 'baseline') ? 'baseline' : 'own';
  const rows = (['stock', 'batch-16', 'batch-128'] as const).flatMap((workload) => {
    if (workload === 'stock' && setup === 'own') return [];
    const ratio = ratioOf(
      [
        { workload, setup: 'own' },
        { workload: 'stock', setup },
      ],
      slots,
      leaderCpuUsOf,
    );
    return ratio === undefined
      ? []
      : [[WORKLOADS[workload].title, SETUP_NAMES[setup], withError(ratio)]];
  });
  return [['workload', 'unary Add of', 'ratio'], ...rows];
}

function leaderCostRows(slots: readonly CountingSlot[]): Rows {
  const rows = (['incr', 'stock', 'stock-get'] as const).flatMap((workload) => {
    const pair = [
      { workload, setup: 'own' },
      { workload, setup: 'baseline' },
    ] as const;
    const ratio = ratioOf(pair, slots, leaderCpuUsOf);
    return ratio === undefined ? [] : [[WORKLOADS[workload].title, withError(ratio)]];
  });
  return [['workload', 'ratio'], ...rows];
}

function pauseRows(slots: readonly CountingSlot[]): Rows {
  return figureRows(slots.filter(isFailover), { seconds: pauseSecondsOf });
}

function memoryRows(memory: readonly PeakMemory[]): Rows {
  const rows = memory
    .filter(({ start }) => start === 1)
    .map(({ part, system }) => {
      const peaks = memory.filter((one) => one.part === part && one.system === system);
      const cells = [peakOf(peaks, 'resident'), peakOf(peaks, 'anonymous')].map((peak) =>
        withError(peak),
      );
      return [LOADS_OF_PART[part], SYSTEM_NAMES[system], ...cells];
    });
  return [['during', 'system', 'resident MiB', 'anonymous MiB'], ...rows];
}

function loggedRows(all: readonly CountingSlot[]): Rows {
  const rows = rowsOf(all.filter(({ logged }) => logged !== undefined)).map(({ setup, slots }) => [
    SETUP_NAMES[setup],
    slots.reduce((sum, { logged = 0 }) => sum + logged, 0),
  ]);
  return [['system', 'calls in the log'], ...rows];
}

function ratioRows(slots: readonly CountingSlot[]): Rows {
  const rows = PAIRINGS.flatMap((pairing) => {
    const compared = compare(pairing, slots);
    if (compared === undefined) return [];
    const on = pairing.on === undefined ? '' : `: ${WORKLOADS[pairing.on].title}`;
    const other = `${SETUP_NAMES[compared.other.setup]}${on}`;
    return [[WORKLOADS[pairing.workload].title, other, withError(compared.ratio)]];
  });
  return [['workload', 'compared with', 'ratio'], ...rows];
}

function changeRows(measurements: Measurements): Rows {
  const rows = changesOf(measurements).map(({ what, ratio, limit, verdict }) => [
    what,
    withError(ratio),
    limit.toPrecision(3),
    verdict,
  ]);
  return [['figure', 'ratio', 'limit', 'verdict'], ...rows];
}
