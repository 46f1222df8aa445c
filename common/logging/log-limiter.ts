import type { LogFields, Logger } from './logger.ts';

type Clock = { now(): number };

export type RepeatRule = {
  /** At most `linesMax` lines with the same key are logged in `intervalMs`. */
  readonly linesMax: number;
  readonly intervalMs: number;
  /** Bounds the table of keys, which callers may control. */
  readonly keysMax: number;
  /** What happens to a line with a new key while the table is full of recent ones. */
  readonly whenFull: 'omit' | 'log';
};

/** Decides which repetitions of a log line are written, and counts the others. */
export class RepeatLimit {
  readonly #clock: Clock;
  readonly #rule: RepeatRule;
  /** The current interval of each key, oldest first. */
  readonly #intervals = new Map<string, { readonly since: number; lines: number }>();

  constructor(clock: Clock, rule: RepeatRule) {
    this.#clock = clock;
    this.#rule = rule;
  }

  /** Returns undefined if the line must be omitted, and otherwise how many it must report as omitted. */
  admit(key: string): number | undefined {
    const { linesMax, intervalMs } = this.#rule;
    const now = this.#clock.now();
    const known = this.#intervals.get(key);
    if (known !== undefined && now - known.since < intervalMs) {
      return ++known.lines <= linesMax ? 0 : undefined;
    }
    this.#intervals.delete(key);
    if (!this.#makeSpace(now)) return undefined;
    this.#intervals.set(key, { since: now, lines: 1 });
    return Math.max(0, (known?.lines ?? 0) - linesMax);
  }

  #makeSpace(now: number): boolean {
    const { intervalMs, keysMax, whenFull } = this.#rule;
    const [oldest] = this.#intervals;
    if (oldest === undefined || this.#intervals.size < keysMax) return true;
    const [key, { since }] = oldest;
    return (whenFull === 'log' || now - since >= intervalMs) && this.#intervals.delete(key);
  }
}

const CALLER_LINES: RepeatRule = {
  linesMax: 1,
  intervalMs: 10_000,
  keysMax: 512,
  whenFull: 'omit',
};
const TEXT_LENGTH_MAX = 256;

/** An address, or an address with further fields for the log. */
export type LoggedPeer = string | (LogFields & { readonly peer: string });

/**
 * Logs the lines that remote callers can cause, each at most once in ten seconds. The next line
 * gives the number of omitted ones in `suppressed`. A flood of distinct lines hides all new ones of
 * the same limiter, so use one limiter for each topic.
 */
export class LogLimiter {
  readonly #logger: Logger;
  readonly #limit: RepeatLimit;

  constructor(clock: Clock, logger: Logger) {
    this.#logger = logger;
    this.#limit = new RepeatLimit(clock, CALLER_LINES);
  }

  /** Lines are the same if all arguments are. The address and `reason` are escaped and bounded. */
  warn(message: string, about: LoggedPeer, reason: string): void {
    const { peer, ...more } = typeof about === 'string' ? { peer: about } : about;
    const fields = { peer: escaped(peer), ...more, reason: escaped(reason) };
    this.#log('warn', message, fields, Object.values(fields).join(' '));
  }

  /** Lines are the same if `message` and `subject` are, whatever their fields. */
  error(message: string, fields: LogFields = {}, subject = ''): void {
    this.#log('error', message, fields, escaped(subject));
  }

  #log(level: keyof Logger, message: string, fields: LogFields, subject: string): void {
    const suppressed = this.#limit.admit(`${message} ${subject}`);
    if (suppressed === undefined) return;
    this.#logger[level](message, suppressed === 0 ? fields : { ...fields, suppressed });
  }
}

/** Truncates and escapes remote text, so that it cannot forge log lines. */
export function escaped(text: string): string {
  return text.slice(0, TEXT_LENGTH_MAX).replace(/[^\x20-\x7e]/g, '?');
}
