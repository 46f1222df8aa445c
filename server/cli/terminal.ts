import { setTimeout } from 'node:timers/promises';

/** Output streams, stop signal and exit code of a command. */
export type Terminal = {
  /** Writes one or more lines to stdout. */
  readonly print: (text: string) => void;
  /** Writes a warning or error to stderr. */
  readonly warn: (text: string) => void;
  /**
   * Returns a signal that aborts on Ctrl-C, SIGTERM or a closed output. A command that calls this
   * must stop by itself.
   */
  readonly stopSignal: () => AbortSignal;
  readonly setExitCode: (code: number) => void;
};

/** Characters that a terminal may interpret: controls, direction overrides and line separators. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/**
 * Serializes to JSON with bigints as decimal strings, because numbers would lose precision.
 * Unprintable characters are escaped.
 */
export function jsonOf(value: unknown): string {
  const json = JSON.stringify(value, (_name, member: unknown) =>
    typeof member === 'bigint' ? member.toString() : member,
  );
  return json.replace(UNPRINTABLE, (character) => character.split('').map(escapeOf).join(''));
}

function escapeOf(codeUnit: string): string {
  return `\\u${codeUnit.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

/** Returns a name as it is, or as a JSON string if it is unprintable or could be mistaken for one. */
export function printableName(name: string): string {
  const isPlain = name.search(UNPRINTABLE) < 0 && !name.startsWith('"') && name.trim() === name;
  return isPlain ? name : jsonOf(name);
}

/** Aligns the cells of the rows in columns. The last cell of a row may have any length. */
export function tableText(rows: readonly (readonly string[])[]): string {
  const widthOf = (column: number): number =>
    Math.max(...rows.map((row) => (column === row.length - 1 ? 0 : (row[column] ?? '').length)));
  return rows
    .map((row) => row.map((cell, column) => cell.padEnd(widthOf(column))).join('  '))
    .map((line) => line.trimEnd())
    .join('\n');
}

/** Resolves after `ms` milliseconds, or as soon as `stop` aborts. */
export async function pauseFor(ms: number, stop: AbortSignal): Promise<void> {
  await setTimeout(ms, undefined, { signal: stop }).catch(() => undefined);
}
