// The speed that the Go and Python packages must reach, and the verdicts of a run.
import { ratioOf, type Estimate } from '../report/estimate.ts';
import { verdictOf } from '../zones/report.ts';
import { BASELINE_OF, type Caller, type Cell, type Feature, type Slot } from './cells.ts';

/** The lowest ratios of `caller`'s throughput to `other`'s, with 64 callers on 64 keys. */
type Terms = {
  readonly caller: Caller;
  readonly other: Caller;
  readonly features: readonly Feature[];
  readonly must?: number;
  readonly aim?: number;
};

const BEYOND_ADD = ['request-id', 'transaction', 'reserve'] as const;
const MAIN_FEATURES = ['add', ...BEYOND_ADD, 'lock', 'get'] as const;

const TARGETS: readonly Terms[] = [
  { caller: 'go', other: 'old-go', features: ['request-id'], must: 2.5 },
  { caller: 'go', other: 'old-go', features: ['transaction', 'reserve'], must: 2 },
  { caller: 'asyncio', other: 'old-asyncio', features: BEYOND_ADD, must: 3 },
  { caller: 'threads', other: 'old-threads', features: BEYOND_ADD, must: 3 },
  { caller: 'threads', other: 'redis-py', features: ['add'], must: 1.25, aim: 2 },
  { caller: 'go', other: 'old-go', features: ['lock'], must: 1.3, aim: 2.5 },
  { caller: 'asyncio', other: 'old-asyncio', features: ['lock'], must: 1.3, aim: 2.5 },
  { caller: 'threads', other: 'old-threads', features: ['lock'], must: 1.3, aim: 2.5 },
  { caller: 'go', other: 'javascript', features: MAIN_FEATURES, aim: 0.6 },
  { caller: 'asyncio', other: 'javascript', features: MAIN_FEATURES, aim: 0.3 },
];

/** A cell's throughput, divided by that of another caller in the same rounds. */
export type Comparison = Omit<Cell, 'slots'> & { readonly other: Caller; readonly ratio: Estimate };

export type Goal = { readonly ratioMin: number; readonly verdict: ReturnType<typeof verdictOf> };
export type Target = Comparison & Readonly<Record<'must' | 'aim', Goal | undefined>>;

export const rateOf = ({ calls, seconds }: Slot): number => calls / seconds;

/** Returns undefined unless both cells have been measured. */
export function compare(
  cells: readonly Cell[],
  { slots, ...id }: Cell,
  other: Caller | undefined,
): Comparison | undefined {
  const match = cells.find(
    ({ shape, feature, caller }) =>
      shape === id.shape && feature === id.feature && caller === other,
  );
  if (match === undefined || match.slots.length === 0 || slots.length === 0) return undefined;
  return { ...id, other: match.caller, ratio: ratioOf(slots, match.slots, rateOf) };
}

/** Judges each target whose cells have been measured. */
export function targetsOf(cells: readonly Cell[]): readonly Target[] {
  return TARGETS.flatMap(({ caller, other, features, must, aim }) =>
    cells
      .filter((cell) => cell.shape === 'shared' && cell.caller === caller)
      .filter(({ feature }) => features.includes(feature))
      .flatMap((cell) => compare(cells, cell, other) ?? [])
      .map((one) => ({ ...one, must: goalOf(one.ratio, must), aim: goalOf(one.ratio, aim) })),
  );
}

/** Returns the cells that are slower than their baseline, beyond the error. */
export function slowerCells(cells: readonly Cell[]): readonly Comparison[] {
  return cells
    .flatMap((cell) => compare(cells, cell, BASELINE_OF[cell.caller]) ?? [])
    .filter(({ ratio }) => goalOf(ratio, 1)?.verdict === 'MISSED');
}

function goalOf({ value, factor }: Estimate, ratioMin: number | undefined): Goal | undefined {
  if (ratioMin === undefined) return undefined;
  // A lower bound of a throughput is an upper bound of the time for a call.
  return { ratioMin, verdict: verdictOf({ value: 1 / value, factor }, 1 / ratioMin) };
}
