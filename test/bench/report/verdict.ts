import { table } from './table.ts';

/** A measured value, the bound that a release must meet, and an optional stretch target (`aim`). */
export type Goal = {
  readonly what: string;
  /** NaN if the measurement failed, which misses any bound. */
  readonly measured: number;
  readonly aim?: number;
} & ({ readonly atLeast: number } | { readonly atMost: number });

/** Returns whether the measured value meets the required bound. */
export function holds(goal: Goal): boolean {
  return meets(goal, 'atLeast' in goal ? goal.atLeast : goal.atMost);
}

/** Returns a Markdown table of the goals and their results. */
export function verdictTable(goals: readonly Goal[]): string {
  const rows = goals.map((goal) => {
    const must = 'atLeast' in goal ? `>= ${goal.atLeast}` : `<= ${goal.atMost}`;
    return [goal.what, must, goal.aim ?? '', Number(goal.measured.toPrecision(3)), verdictOf(goal)];
  });
  return table([['goal', 'must', 'aim', 'measured', 'verdict'], ...rows]);
}

function verdictOf(goal: Goal): string {
  if (!holds(goal)) return 'MISSED';
  return goal.aim !== undefined && meets(goal, goal.aim) ? 'aim reached' : 'holds';
}

function meets(goal: Goal, bound: number): boolean {
  const { measured } = goal;
  return Number.isFinite(measured) && ('atLeast' in goal ? measured >= bound : measured <= bound);
}
