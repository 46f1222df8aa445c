import { median } from '../report/median.ts';
import { ratioOf } from '../report/results.ts';
import type { Goal } from '../report/verdict.ts';
import { failuresOf } from '../systems/slot.ts';
import {
  SYNCED,
  WORKLOAD_NAMES,
  WORKLOADS,
  type CountingSlot,
  type Measurements,
  type PeakMemory,
  type Row,
  type Setup,
  type SystemId,
  type Workload,
} from './workloads.ts';

/** Release 0.2.0, whose figures the goals refer to. */
export const BASELINE_COMMIT = 'cc0cb2e2';
/** How far a pause may exceed the baseline's. It is wide because election timeouts are random. */
export const PAUSE_TOLERANCE = { share: 0.2, seconds: 0.05 };

/** The medians over the slots of a row, and the range of its throughput. */
export type RowResult = Row & {
  readonly opsPerSecond: number;
  readonly opsPerSecondLowest: number;
  readonly opsPerSecondHighest: number;
  readonly p50Us: number;
  readonly p99Us: number;
};

/** One of our workloads, and the alternative rows that it is compared with. */
export type Pairing = {
  readonly workload: Workload;
  readonly others: readonly Setup[];
  /** The workload of the others. Default: the same. */
  readonly on?: Workload;
};

/** The throughput as a multiple of the baseline's. */
const SPEED_GOALS: readonly { workload: Workload; atLeast: number; aim?: number }[] = [
  { workload: 'incr', atLeast: 1.2, aim: 1.5 },
  { workload: 'transaction', atLeast: 1.35, aim: 1.8 },
  { workload: 'pipeline', atLeast: 1.4, aim: 1.9 },
  { workload: 'script', atLeast: 1.6, aim: 2.2 },
  { workload: 'get', atLeast: 1.25, aim: 1.7 },
  { workload: 'client', atLeast: 0.95, aim: 1.3 },
  { workload: 'stock', atLeast: 1.1, aim: 1.3 },
  { workload: 'sequence', atLeast: 20 },
];

/** The bounds are in seconds. */
const PAUSE_GOALS = [
  { workload: 'killed', atMost: 0.4 },
  { workload: 'stopped', atMost: 0.1 },
  { workload: 'frozen', atMost: 1.1 },
] as const;

export const rateOf = ({ operations, seconds }: CountingSlot): number =>
  Math.round(operations / seconds);

export const pauseSecondsOf = ({ longestGapMs = NaN }: CountingSlot): number =>
  longestGapMs / 1_000;

export const isRow = (row: Row, { workload, setup }: Row): boolean =>
  row.workload === workload && row.setup === setup;

/** Whether the row decides one of `SPEED_GOALS`, the goal for locks or that for a pause. */
export function isInGoal({ workload, setup }: Row): boolean {
  if (workload === 'lock' || WORKLOADS[workload].part === 'failover') return true;
  const isOurs = setup === 'own' || setup === 'baseline';
  return isOurs && SPEED_GOALS.some((goal) => goal.workload === workload);
}

/** Returns the slots of each measured row, in the order of `WORKLOAD_NAMES`. */
export function rowsOf(all: readonly CountingSlot[]): readonly (Row & { slots: CountingSlot[] })[] {
  return WORKLOAD_NAMES.flatMap((workload) => {
    const ofWorkload = all.filter((slot) => slot.workload === workload);
    const bySetup = Map.groupBy(ofWorkload, ({ setup }) => setup);
    return [...bySetup].map(([setup, slots]) => ({ workload, setup, slots }));
  });
}

/** Returns a result for each measured row, except those of failovers. */
export function resultsOf(all: readonly CountingSlot[]): readonly RowResult[] {
  return rowsOf(all)
    .filter(({ workload }) => WORKLOADS[workload].part !== 'failover')
    .map(({ slots, ...row }) => {
      const rates = slots.map(rateOf);
      return {
        ...row,
        opsPerSecond: Math.round(median(rates)),
        opsPerSecondLowest: Math.min(...rates),
        opsPerSecondHighest: Math.max(...rates),
        p50Us: median(slots.map(({ p50Us }) => p50Us)),
        p99Us: median(slots.map(({ p99Us }) => p99Us)),
      };
    });
}

/**
 * Returns the other row against which `system` does worst, and the median of the throughput ratios
 * in each round that has both. Returns undefined if the pairing was not measured.
 */
export function compare(
  { workload, others, on = workload }: Pairing,
  slots: readonly CountingSlot[],
  system: SystemId = 'own',
): { readonly other: Row; readonly ratio: number } | undefined {
  const of = (row: Row) => slots.filter((slot) => isRow(slot, row));
  const ours = of({ workload, setup: system });
  if (ours.length === 0) return undefined;
  return others
    .map((setup): Row => ({ workload: on, setup }))
    .filter((other) => of(other).length > 0)
    .map((other) => ({ other, ratio: pairedRatio(ours, of(other)) }))
    .toSorted((a, b) => a.ratio - b.ratio)[0];
}

function pairedRatio(ours: readonly CountingSlot[], theirs: readonly CountingSlot[]): number {
  const paired = (these: readonly CountingSlot[], those: readonly CountingSlot[]) =>
    these.filter((slot) => those.some(({ round }) => round === slot.round));
  return ratioOf(paired(ours, theirs), paired(theirs, ours), rateOf);
}

/** Returns the goals whose workloads were measured. */
export function goalsOf({ slots, memory }: Measurements): readonly Goal[] {
  const inexact = slots.filter(({ discrepancy }) => discrepancy !== 0);
  return [
    ...SPEED_GOALS.flatMap(({ workload, ...bounds }) => {
      const measured = compare({ workload, others: ['baseline'] }, slots)?.ratio;
      const what = `${WORKLOADS[workload].title} / baseline`;
      return measured === undefined ? [] : [{ what, ...bounds, measured }];
    }),
    ...lockGoal(slots),
    ...allowanceGoal(slots),
    ...loggedGoal(slots),
    ...latencyGoal(slots),
    ...memoryGoal(memory),
    ...PAUSE_GOALS.flatMap((goal) => pauseGoal(goal, slots)),
    { what: 'Failed calls', atMost: 0, measured: failuresOf(slots) },
    { what: 'Slots whose counters differ from the calls', atMost: 0, measured: inexact.length },
  ];
}

/** The baseline has no locks. */
function lockGoal(slots: readonly CountingSlot[]): readonly Goal[] {
  const measured = compare({ workload: 'lock', others: SYNCED }, slots)?.ratio;
  const what = `${WORKLOADS.lock.title} / synced Valkey`;
  return measured === undefined ? [] : [{ what, atLeast: 1, aim: 1.3, measured }];
}

function allowanceGoal(slots: readonly CountingSlot[]): readonly Goal[] {
  const measured = compare({ workload: 'allowance', others: ['own'], on: 'add' }, slots)?.ratio;
  const what = `${WORKLOADS.allowance.title} / add`;
  return measured === undefined ? [] : [{ what, atLeast: 50, aim: 150, measured }];
}

function latencyGoal(slots: readonly CountingSlot[]): readonly Goal[] {
  const [own, baseline] = ownAndBaseline('paced', slots, (some) =>
    median(some.map(({ p99Us }) => p99Us)),
  );
  if (own === undefined || baseline === undefined) return [];
  return [
    { what: 'p99 at 200 requests a second / baseline', atMost: 1.2, measured: own / baseline },
  ];
}

function loggedGoal(slots: readonly CountingSlot[]): readonly Goal[] {
  const [measured, baseline] = ownAndBaseline('rejected', slots, (some) =>
    some.reduce((sum, { logged = NaN }) => sum + logged, 0),
  );
  if (measured === undefined) return [];
  const what = 'Rejected INCREX calls in the log';
  return [{ what, atMost: 0, measured, ...(baseline !== undefined && { baseline }) }];
}

function memoryGoal(memory: readonly PeakMemory[]): readonly Goal[] {
  const peaksOf = (system: SystemId): readonly number[] =>
    memory.filter((peak) => peak.system === system).map(({ resident }) => resident);
  if (peaksOf('baseline').length === 0) return [];
  const measured = Math.max(...peaksOf('own')) / Math.max(...peaksOf('baseline'));
  return [{ what: 'Peak resident memory / baseline', atMost: 1.1, measured }];
}

function pauseGoal(
  { workload, atMost }: (typeof PAUSE_GOALS)[number],
  slots: readonly CountingSlot[],
): readonly Goal[] {
  const [measured, baseline] = ownAndBaseline(workload, slots, (some) =>
    median(some.map(pauseSecondsOf)),
  );
  if (measured === undefined) return [];
  const own = { what: `Longest pause when the leader is ${workload}, seconds`, atMost, measured };
  if (baseline === undefined) return [own];
  const baselineBound = baseline * (1 + PAUSE_TOLERANCE.share) + PAUSE_TOLERANCE.seconds;
  return [{ ...own, baseline, baselineBound }];
}

/** Returns a figure of our slots and of the baseline's, or undefined where there are none. */
function ownAndBaseline(
  workload: Workload,
  slots: readonly CountingSlot[],
  figure: (slots: readonly CountingSlot[]) => number,
): readonly (number | undefined)[] {
  return (['own', 'baseline'] as const).map((setup) => {
    const some = slots.filter((slot) => isRow(slot, { workload, setup }));
    return some.length === 0 ? undefined : figure(some);
  });
}
