import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { markdownTable, type Column, type Row } from '../../support/documents/markdown-table.ts';

export const RESULTS_PAGE = 'docs/reference/proof.md';

/** The page that holds each table. */
export const PAGES = {
  simulations: RESULTS_PAGE,
  recoveries: RESULTS_PAGE,
  faults: RESULTS_PAGE,
  'malformed input': RESULTS_PAGE,
  mutants: 'test/fixtures/simulation/mutants.md',
};

type TableName = keyof typeof PAGES;

const pathOf = (name: TableName): string => resolve(import.meta.dirname, '../../..', PAGES[name]);

/** Returns the rows of the table between the comments `name` and `/name` in its page. */
export function readTable(name: TableName): readonly Row[] {
  return rowsOf(findTable(name).table);
}

/** Updates the table that `readTable` reads. */
export function updateTable(
  name: TableName,
  columns: readonly Column[],
  change: (rows: readonly Row[]) => readonly Row[],
): void {
  const { before, table, after } = findTable(name);
  const rows = change(rowsOf(table));
  writeFileSync(pathOf(name), `${before}\n\n${markdownTable(columns, rows)}\n\n${after}`);
}

function findTable(name: TableName): Readonly<Record<'before' | 'table' | 'after', string>> {
  const parts = new RegExp(`^(.*<!-- ${name}: .*? -->)(.*)(<!-- /${name} -->.*)$`, 's');
  const [whole, before = '', table = '', after = ''] =
    parts.exec(readFileSync(pathOf(name), 'utf8')) ?? [];
  if (whole === undefined) throw new Error(`${PAGES[name]} has no markers for the table "${name}"`);
  return { before, table, after };
}

function rowsOf(table: string): readonly Row[] {
  const lines = table.split('\n').filter((line) => line.startsWith('|'));
  return lines.slice(2).map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
}
