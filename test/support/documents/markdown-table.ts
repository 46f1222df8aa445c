/** A table column. Numeric columns are right-aligned. */
export type Column = { readonly title: string; readonly isNumber?: boolean };
export type Row = readonly string[];

/** Formats a Markdown table as the formatter would. */
export function markdownTable(columns: readonly Column[], rows: readonly Row[]): string {
  const titles = columns.map(({ title }) => title);
  const widths = titles.map((title, column) =>
    Math.max(title.length, ...rows.map((cells) => cells[column]?.length ?? 0)),
  );
  const padded = (cell: string, column: number): string => {
    const width = widths[column] ?? 0;
    return columns[column]?.isNumber === true ? cell.padStart(width) : cell.padEnd(width);
  };
  const line = (cells: Row): string => `| ${cells.map(padded).join(' | ')} |`;
  const rule = widths.map((width, column) =>
    columns[column]?.isNumber === true ? `${'-'.repeat(width - 1)}:` : '-'.repeat(width),
  );
  return [line(titles), line(rule), ...rows.map(line)].join('\n');
}
