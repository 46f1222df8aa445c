import { readTable, updateTable } from '../report/recorded-tables.ts';
import type { Column, Row } from '../../support/documents/markdown-table.ts';
import type { Hunt } from './hunt.ts';

const COLUMNS: readonly Column[] = [
  { title: 'Mutant' },
  { title: 'Seed', isNumber: true },
  { title: 'Found by' },
];

const NOT_FOUND = '**not found**';

/** Returns the seed that has last detected each mutant. */
export function recordedSeeds(): ReadonlyMap<string, number> {
  const rows = readTable('mutants').filter((row) => !row.includes(NOT_FOUND));
  return new Map(rows.map(([name = '', seed]) => [name, Number(seed)]));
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

function rowOf(name: string, { seed, foundBy = NOT_FOUND }: Hunt): Row {
  return [name, String(seed), foundBy];
}
