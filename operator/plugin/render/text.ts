const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** Formats a duration with its two largest units, such as `2m10s`. */
export function durationText(ms: number): string {
  const whole = Math.max(0, ms);
  if (whole >= DAY_MS) return twoUnits(whole, [DAY_MS, 'd'], [HOUR_MS, 'h']);
  if (whole >= HOUR_MS) return twoUnits(whole, [HOUR_MS, 'h'], [MINUTE_MS, 'm']);
  if (whole >= MINUTE_MS) return twoUnits(whole, [MINUTE_MS, 'm'], [SECOND_MS, 's']);
  return `${String(Math.floor(whole / SECOND_MS))}s`;
}

type Unit = readonly [ms: number, name: string];

function twoUnits(ms: number, [large, largeName]: Unit, [small, smallName]: Unit): string {
  const rest = Math.floor((ms % large) / small);
  const first = `${String(Math.floor(ms / large))}${largeName}`;
  return rest === 0 ? first : `${first}${String(rest)}${smallName}`;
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
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + word.length > length) lines.push(word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}
