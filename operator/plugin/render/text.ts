import prettyMilliseconds from 'pretty-ms';
import wrapAnsi from 'wrap-ansi';

/** Formats a duration with its two largest units, in whole seconds, such as `2m10s`. */
export function durationText(ms: number): string {
  // Clock skew can make an age negative, and an invalid timestamp makes it NaN.
  if (!(ms >= 1_000)) return '0s';
  const options = { unitCount: 2, secondsDecimalDigits: 0, hideYear: true };
  return prettyMilliseconds(ms, options).replace(' ', '');
}

export type Column<T> = {
  readonly name: string;
  readonly cell: (row: T) => string | number | undefined;
  /** Right-aligns the column, as for numbers. */
  readonly right?: boolean;
};

/** Formats rows as a table with a header line. Undefined cells are shown as a dash. */
export function tableText<T>(columns: readonly Column<T>[], rows: readonly T[]): readonly string[] {
  const cells = [
    columns.map(({ name }) => name),
    ...rows.map((row) => columns.map(({ cell }) => String(cell(row) ?? '-'))),
  ];
  const widths = columns.map((_, at) => Math.max(...cells.map((line) => line[at]?.length ?? 0)));
  return cells.map((line) =>
    line
      .map((cell, at) => {
        const width = widths[at] ?? 0;
        return columns[at]?.right === true ? cell.padStart(width) : cell.padEnd(width);
      })
      .join('  ')
      .trimEnd(),
  );
}

/** Maximum length of wrapped lines, in characters. */
const LINE_LENGTH = 100;

/** Formats name and text pairs as two columns, wrapping the text. */
export function pairsText(pairs: readonly (readonly [string, string])[]): readonly string[] {
  const width = Math.max(0, ...pairs.map(([name]) => name.length)) + 2;
  return pairs.flatMap(([name, text]) =>
    wrapped(text, LINE_LENGTH - width).map(
      (line, at) => `${(at === 0 ? name : '').padEnd(width)}${line}`,
    ),
  );
}

/** Wraps a paragraph at spaces into lines of at most `length` characters. */
export function wrapped(text: string, length: number = LINE_LENGTH): readonly string[] {
  return wrapAnsi(text, length).split('\n');
}

/** A title and the lines below it. */
export type Section = readonly [title: string, lines: readonly string[]];

/** Formats the sections that have lines, indented and each after an empty line. */
export function sectionLines(sections: readonly Section[]): readonly string[] {
  return sections
    .filter(([, lines]) => lines.length > 0)
    .flatMap(([title, lines]) => ['', title, ...lines.map((line) => `  ${line}`)]);
}
