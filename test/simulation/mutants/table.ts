import { readTable, updateTable } from '../report/proof-page.ts';
import type { Column, Row } from '../../support/documents/markdown-table.ts';
import type { Hunt } from './hunt.ts';

const COLUMNS: readonly Column[] = [
  { title: 'Mutant' },
  { title: 'Seed', isNumber: true },
  { title: 'Found by' },
];

/** Returns the seed with which each mutant's last search ended. */
export function recordedSeeds(): ReadonlyMap<string, number> {
  return new Map(readTable('mutants').map(([name = '', seed]) => [name, Number(seed)]));
}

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

function rowOf(name: string, { seed, foundBy = '**not found**' }: Hunt): Row {
  return [name, String(seed), foundBy];
}
