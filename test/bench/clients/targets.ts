// The speed that the clients must reach, and the verdicts of a run.
import { ratioOf, type Estimate } from '../report/estimate.ts';
import { SERVERS } from '../systems/target.ts';
import type { Cell, Client, Row, Slot, System } from './cells.ts';
import type { Feature } from './features.ts';

/** The lowest ratio of a client's throughput to that with `other`, with 64 callers on 64 keys. */
type Must = readonly [client: Client, feature: Feature, other: System, ratioMin: number];

const MUSTS: readonly Must[] = [
  ['javascript', 'lock', 'baseline', 1.3],
  ['javascript', 'request-id', 'baseline', 1.2],
  ['javascript', 'reserve', 'baseline', 1.2],
  ['go', 'add', 'baseline', 1.3],
  ['threads', 'add', 'valkey', 1],
];
/** The aim of each must, and of each comparison with Valkey. */
const AIM = 2;

/** A row's throughput, divided by that of another system in the same rounds. */
export type Comparison = Row & { readonly other: System; readonly ratio: Estimate };

type Verdict = 'met' | 'inconclusive' | 'MISSED';
export type Goal = { readonly ratioMin: number; readonly verdict: Verdict };
export type Target = Comparison & { readonly must: Goal | undefined; readonly aim: Goal };

export const rateOf = ({ calls, seconds }: Slot): number => calls / seconds;

const mustOf = ({ shape, client, feature }: Row): Must | undefined =>
  MUSTS.find((must) => shape === 'shared' && must[0] === client && must[1] === feature);

export const hasMust = (row: Row): boolean => mustOf(row) !== undefined;

/** Returns the cell of a row, unless it has not been measured. */
export function cellOf(cells: readonly Cell[], row: Row, system: System): Cell | undefined {
  return cells
    .filter(({ shape, feature }) => shape === row.shape && feature === row.feature)
    .find((cell) => cell.client === row.client && cell.system === system && cell.slots.length > 0);
}

/** Compares each row that has been measured with both this tree and `other`. */
export function comparisonsOf(cells: readonly Cell[], other: System): readonly Comparison[] {
  return cells.flatMap(({ system, slots, ...row }) => {
    const theirs = system === 'own' && slots.length > 0 ? cellOf(cells, row, other) : undefined;
    if (theirs === undefined) return [];
    return [{ ...row, other, ratio: ratioOf(slots, theirs.slots, rateOf, SERVERS) }];
  });
}

/** Judges each target whose cells have been measured. */
export function targetsOf(cells: readonly Cell[]): readonly Target[] {
  const shared = cells.filter(({ shape }) => shape === 'shared');
  const all = [...comparisonsOf(shared, 'baseline'), ...comparisonsOf(shared, 'valkey')];
  return all.flatMap((one) => {
    const [, , other, ratioMin = NaN] = mustOf(one) ?? [];
    const must = other === one.other ? goalOf(one.ratio, ratioMin) : undefined;
    if (must === undefined && one.other === 'baseline') return [];
    return [{ ...one, must, aim: goalOf(one.ratio, AIM) }];
  });
}

/** Returns the rows that are slower than with the baseline, beyond the error. */
export function slowerRows(cells: readonly Cell[]): readonly Comparison[] {
  return comparisonsOf(cells, 'baseline').filter(
    ({ ratio }) => goalOf(ratio, 1).verdict === 'MISSED',
  );
}

/** A target is met or missed only if the ratio's whole confidence interval is on that side of it. */
function goalOf({ value, factor }: Estimate, ratioMin: number): Goal {
  if (value / factor >= ratioMin) return { ratioMin, verdict: 'met' };
  return { ratioMin, verdict: value * factor < ratioMin ? 'MISSED' : 'inconclusive' };
}
