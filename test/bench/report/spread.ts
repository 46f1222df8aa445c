import type { System } from '../systems/target.ts';
import { median } from './median.ts';
import { table } from './table.ts';

/** What was measured of a system, once for each time. */
export type Spread = { readonly system: System; readonly values: readonly number[] };

/** Median and extremes of each system. */
export function spreadTable(what: string, spreads: readonly Spread[]): string {
  const head = ['system', 'times', `${what}: median`, 'lowest', 'highest'];
  const rows = spreads
    .filter(({ values }) => values.length > 0)
    .map(({ system, values }) => [
      system,
      values.length,
      median(values),
      Math.min(...values),
      Math.max(...values),
    ]);
  return table([head, ...rows]);
}
