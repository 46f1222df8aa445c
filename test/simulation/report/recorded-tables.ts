import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { markdownTable, type Column, type Row } from '../../support/documents/markdown-table.ts';

export const RESULTS_PAGE = 'docs/reference/proof.md';

/** The page that holds each table. */
export const PAGES = {
  results: RESULTS_PAGE,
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

const RESULT_COLUMNS = [{ title: 'Run' }, { title: 'Commit' }, { title: 'Result' }];

/** Replaces the result of the same `run` in docs/reference/proof.md, or adds its first one. */
export function recordResult(run: string, commit: string, result: string): void {
  updateTable('results', RESULT_COLUMNS, (rows) => {
    const row = [run, commit, result];
    const index = rows.findIndex(([name]) => name === run);
    return index === -1 ? [...rows, row] : rows.with(index, row);
  });
}

/** Formats amounts with their units, as in "31 minutes, 1,200 faults". */
export function amountsText(amounts: Readonly<Record<string, number>>): string {
  return Object.entries(amounts)
    .map(([unit, amount]) => `${Math.round(amount).toLocaleString('en')} ${unit}`)
    .join(', ');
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
