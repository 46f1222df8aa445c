import { table } from './table.ts';

/** A figure, the bound that a release must keep, and the one that we are after. */
export type Goal = {
  readonly what: string;
  /** NaN: it could not be measured, which keeps no bound. */
  readonly measured: number;
  readonly aim?: number;
} & ({ readonly atLeast: number } | { readonly atMost: number });

/** Whether the figure keeps the bound that it must. */
export function holds(goal: Goal): boolean {
  return keeps(goal, 'atLeast' in goal ? goal.atLeast : goal.atMost);
}

/** Each goal and what became of it, as a Markdown table. */
export function verdictTable(goals: readonly Goal[]): string {
  const rows = goals.map((goal) => {
    const must = 'atLeast' in goal ? `>= ${goal.atLeast}` : `<= ${goal.atMost}`;
    return [goal.what, must, goal.aim ?? '', Number(goal.measured.toPrecision(3)), verdictOf(goal)];
  });
  return table([['goal', 'must', 'aim', 'measured', 'verdict'], ...rows]);
}

function verdictOf(goal: Goal): string {
  if (!holds(goal)) return 'MISSED';
  return goal.aim !== undefined && keeps(goal, goal.aim) ? 'aim reached' : 'holds';
}

function keeps(goal: Goal, bound: number): boolean {
  const { measured } = goal;
  return Number.isFinite(measured) && ('atLeast' in goal ? measured >= bound : measured <= bound);
}
