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

/** Serializes to JSON with bigints as decimal strings, because numbers would lose precision. */
export function jsonOf(value: unknown): string {
  return JSON.stringify(value, (_name, member: unknown) =>
    typeof member === 'bigint' ? member.toString() : member,
  );
}

/** Resolves after `ms` milliseconds, or as soon as `stop` aborts. */
export async function pauseFor(ms: number, stop: AbortSignal): Promise<void> {
  await setTimeout(ms, undefined, { signal: stop }).catch(() => undefined);
}
