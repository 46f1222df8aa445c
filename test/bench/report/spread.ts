import type { System } from '../systems/target.ts';
import { median } from './median.ts';
import { table } from './table.ts';

/** Repeated measurements of one system. */
export type Spread = { readonly system: System; readonly values: readonly number[] };

/** Returns a table with the median, minimum and maximum of each system. */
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
