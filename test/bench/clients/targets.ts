// The speed that the Go and Python packages must reach, and the verdicts of a run.
import { ratioOf, type Estimate } from '../report/estimate.ts';
import { BASELINE_OF, type Caller, type Cell, type Feature, type Slot } from './cells.ts';

/** The lowest ratios of `caller`'s throughput to `other`'s, with 64 callers on 64 keys. */
type Terms = {
  readonly caller: Caller;
  readonly other: Caller;
  readonly features: readonly Feature[];
  readonly must?: number;
  readonly aim?: number;
};

const MAIN_FEATURES = ['add', 'request-id', 'transaction', 'reserve', 'lock', 'get'] as const;

const TARGETS: readonly Terms[] = [
  { caller: 'threads', other: 'redis-py', features: ['add'], must: 1.25, aim: 2 },
  { caller: 'go', other: 'javascript', features: MAIN_FEATURES, aim: 0.6 },
  { caller: 'asyncio', other: 'javascript', features: MAIN_FEATURES, aim: 0.3 },
];

/** A cell's throughput, divided by that of another caller in the same rounds. */
export type Comparison = Omit<Cell, 'slots'> & { readonly other: Caller; readonly ratio: Estimate };

type Verdict = 'met' | 'inconclusive' | 'MISSED';
export type Goal = { readonly ratioMin: number; readonly verdict: Verdict };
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
    .filter(({ ratio }) => verdictOf(ratio, 1) === 'MISSED');
}

function goalOf(ratio: Estimate, ratioMin: number | undefined): Goal | undefined {
  return ratioMin === undefined ? undefined : { ratioMin, verdict: verdictOf(ratio, ratioMin) };
}

/** A target is met or missed only if the ratio's whole confidence interval is on that side of it. */
function verdictOf({ value, factor }: Estimate, ratioMin: number): Verdict {
  if (value / factor >= ratioMin) return 'met';
  return value * factor < ratioMin ? 'MISSED' : 'inconclusive';
}
