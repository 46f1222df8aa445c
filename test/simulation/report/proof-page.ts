import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { markdownTable, type Column, type Row } from '../../support/documents/markdown-table.ts';

const PAGE = fileURLToPath(new URL('../../../docs/reference/proof.md', import.meta.url));

/** Returns the rows of the table between the comments `name` and `/name` in docs/reference/proof.md. */
export function readTable(name: string): readonly Row[] {
  return rowsOf(findTable(name).table);
}

/** Updates the table that `readTable` reads. */
export function updateTable(
  name: string,
  columns: readonly Column[],
  change: (rows: readonly Row[]) => readonly Row[],
): void {
  const { before, table, after } = findTable(name);
  const rows = change(rowsOf(table));
  writeFileSync(PAGE, `${before}\n\n${markdownTable(columns, rows)}\n\n${after}`);
}

function findTable(name: string): Readonly<Record<'before' | 'table' | 'after', string>> {
  const parts = new RegExp(`^(.*<!-- ${name}: .*? -->)(.*)(<!-- /${name} -->.*)$`, 's');
  const [whole, before = '', table = '', after = ''] = parts.exec(readFileSync(PAGE, 'utf8')) ?? [];
  if (whole === undefined) throw new Error(`${PAGE} has no markers for the table "${name}"`);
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
