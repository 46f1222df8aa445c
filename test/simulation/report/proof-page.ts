import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { markdownTable, type Column, type Row } from '../../support/documents/markdown-table.ts';

const PAGE = fileURLToPath(new URL('../../../docs/reference/proof.md', import.meta.url));

/** Updates the table between the comments `name` and `/name` in docs/reference/proof.md. */
export function updateTable(
  name: string,
  columns: readonly Column[],
  change: (rows: readonly Row[]) => readonly Row[],
): void {
  const page = readFileSync(PAGE, 'utf8');
  const found = new RegExp(`(<!-- ${name}: .*? -->)(.*)(<!-- /${name} -->)`, 's').exec(page);
  const [whole, begin = '', table = '', end = ''] = found ?? [];
  if (whole === undefined) throw new Error(`${PAGE} has no markers for the table "${name}"`);
  const rows = change(rowsOf(table));
  writeFileSync(
    PAGE,
    page.replace(whole, () => `${begin}\n\n${markdownTable(columns, rows)}\n\n${end}`),
  );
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
