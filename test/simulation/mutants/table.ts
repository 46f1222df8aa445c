import { updateTable } from '../report/proof-page.ts';
import type { Column, Row } from '../../support/documents/markdown-table.ts';
import type { Hunt } from './hunt.ts';

const COLUMNS: readonly Column[] = [
  { title: 'Mutant' },
  { title: 'Seeds', isNumber: true },
  { title: 'CPU s', isNumber: true },
  { title: 'Found by' },
];

/** Updates the rows for `hunts` in the mutant table. `names` lists all mutants. */
export function updatePage(names: readonly string[], hunts: ReadonlyMap<string, Hunt>): void {
  updateTable('mutants', COLUMNS, (rows) => {
    const before = new Map(rows.map((cells) => [cells[0], cells]));
    return names.flatMap((name) => {
      const found = hunts.get(name);
      const row = found === undefined ? before.get(name) : rowOf(name, found);
      return row === undefined ? [] : [row];
    });
  });
}

function rowOf(name: string, { seeds, cpuSeconds, foundBy = '**not found**' }: Hunt): Row {
  return [name, String(seeds), cpuSeconds.toFixed(1), foundBy];
}
