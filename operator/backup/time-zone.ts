import { ScheduleError } from './cron-pattern.ts';

const DAY_MS = 86_400_000;

/** The offsets of a time zone from UTC. All times are milliseconds since the epoch. */
export class TimeZone {
  readonly #format: Intl.DateTimeFormat;

  /** @param name `UTC`, or an IANA name such as `Europe/Berlin`. @throws ScheduleError */
  constructor(name: string) {
    const unknown = new ScheduleError(
      `the time zone "${name}" is not known; use UTC or a name such as Europe/Berlin`,
    );
    // Intl also accepts ambiguous abbreviations: it takes BST to be the time of Bangladesh.
    if (name !== 'UTC' && !name.includes('/')) throw unknown;
    try {
      this.#format = new Intl.DateTimeFormat('en-US', {
        timeZone: name,
        timeZoneName: 'longOffset',
      });
    } catch {
      throw unknown;
    }
  }

  /** Returns local time minus UTC. */
  offsetMs(atMs: number): number {
    const [, sign, hours = '0', minutes = '0'] =
      /GMT([+-])(\d+):(\d+)/.exec(this.#format.format(atMs)) ?? [];
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  }

  /** Returns the first time up to `untilMs` at which the offset differs from that at `fromMs`. */
  nextChangeMs(fromMs: number, untilMs: number): number | undefined {
    const offsetMs = this.offsetMs(fromMs);
    // No zone changes its offset twice in one day.
    for (let sameMs = fromMs; sameMs < untilMs; sameMs += DAY_MS) {
      const endMs = Math.min(sameMs + DAY_MS, untilMs);
      if (this.offsetMs(endMs) !== offsetMs) return this.#changeBetween(sameMs, endMs);
    }
    return undefined;
  }

  #changeBetween(beforeMs: number, afterMs: number): number {
    if (afterMs - beforeMs <= 1) return afterMs;
    const middleMs = Math.floor((beforeMs + afterMs) / 2);
    return this.offsetMs(middleMs) === this.offsetMs(beforeMs)
      ? this.#changeBetween(middleMs, afterMs)
      : this.#changeBetween(beforeMs, middleMs);
  }
}
