import { table } from './table.ts';

/** A measured value, the bound that a release must meet, and an optional stretch target (`aim`). */
export type Goal = {
  readonly what: string;
  /** NaN if the measurement failed, which misses any bound. */
  readonly measured: number;
  readonly aim?: number;
  /** The same figure for an earlier commit, in the same run. */
  readonly baseline?: number;
  /** A second bound, derived from `baseline`. It is enough to meet one of the two. */
  readonly baselineBound?: number;
} & ({ readonly atLeast: number } | { readonly atMost: number });

/** Returns whether the measured value meets the required bound, or the one from the baseline. */
export function holds(goal: Goal): boolean {
  return meets(goal, boundOf(goal)) || meets(goal, goal.baselineBound ?? NaN);
}

/** Returns a Markdown table of the goals and their results. */
export function verdictTable(goals: readonly Goal[]): string {
  const hasBaseline = goals.some(({ baseline }) => baseline !== undefined);
  const ifBaseline = <Cell>(cell: Cell): Cell[] => (hasBaseline ? [cell] : []);
  const rows = goals.map((goal) => [
    goal.what,
    `${'atLeast' in goal ? '>=' : '<='} ${boundOf(goal)}`,
    goal.aim ?? '',
    rounded(goal.measured),
    ...ifBaseline(goal.baseline === undefined ? '' : rounded(goal.baseline)),
    verdictOf(goal),
  ]);
  const head = ['goal', 'must', 'aim', 'measured', ...ifBaseline('baseline'), 'verdict'];
  return table([head, ...rows]);
}

const boundOf = (goal: Goal): number => ('atLeast' in goal ? goal.atLeast : goal.atMost);

const rounded = (value: number): number =>
  Number.isInteger(value) ? value : Number(value.toPrecision(3));

function verdictOf(goal: Goal): string {
  if (!holds(goal)) return 'MISSED';
  if (!meets(goal, boundOf(goal))) return 'holds by the baseline';
  return goal.aim !== undefined && meets(goal, goal.aim) ? 'aim reached' : 'holds';
}

function meets(goal: Goal, bound: number): boolean {
  const { measured } = goal;
  return Number.isFinite(measured) && ('atLeast' in goal ? measured >= bound : measured <= bound);
}
