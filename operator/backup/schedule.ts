import { Cron } from 'croner';
import { cronPatternOf, ScheduleError } from './cron-pattern.ts';

const DAY_MS = 86_400_000;

/** The offsets of a time zone from UTC. All times are milliseconds since the epoch. */
class TimeZone {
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

/** The times of a schedule, in milliseconds since the epoch. Each is a whole minute. */
export type Schedule = {
  /** Returns the first scheduled time later than `afterMs`. */
  readonly next: (afterMs: number) => number;
  /** Returns the last scheduled time later than `afterMs` and not later than `nowMs`, if any. */
  readonly latestDue: (afterMs: number, nowMs: number) => number | undefined;
};

export type ParsedSchedule =
  | ({ readonly ok: true } & Schedule)
  | { readonly ok: false; readonly message: string };

/**
 * Parses the `schedule` and `timeZone` of a CronJob. As with a CronJob, a local time that daylight
 * saving skips does not run, and one that it repeats runs twice. `@every` and schedules that never
 * run are rejected. The message of a rejection gives the cause and the remedy.
 *
 * Two errors of CronJob are not reproduced: it adds a run on an unlisted day where daylight saving
 * skips midnight, and misses one where it shifts by half an hour (robfig/cron 3.0.1).
 */
export function parseSchedule(text: string, timeZone: string): ParsedSchedule {
  try {
    // Croner moves skipped times and drops repeated ones, so it is given only local clock readings.
    const cron = new Cron(cronPatternOf(text), { utcOffset: 0 });
    const zone = new TimeZone(timeZone);
    const next = (afterMs: number): number => nextTime(cron, zone, afterMs);
    nextReading(cron, 0);
    return { ok: true, next, latestDue: (afterMs, nowMs) => latestTime(next, afterMs, nowMs) };
  } catch (error) {
    if (!(error instanceof ScheduleError)) throw error;
    return { ok: false, message: `the schedule "${text}" cannot be used: ${error.message}` };
  }
}

function nextTime(cron: Cron, zone: TimeZone, afterMs: number): number {
  const offsetMs = zone.offsetMs(afterMs + 1);
  const timeMs = nextReading(cron, afterMs + offsetMs) - offsetMs;
  const changeMs = zone.nextChangeMs(afterMs + 1, timeMs);
  return changeMs === undefined ? timeMs : nextTime(cron, zone, changeMs - 1);
}

/** Returns the next reading of the local clock that matches. Readings are expressed as UTC. */
function nextReading(cron: Cron, afterMs: number): number {
  const reading = cron.nextRun(new Date(afterMs));
  if (reading === null) throw new ScheduleError('it never runs; choose a day that the month has');
  return reading.getTime();
}

/** Bisects, so that the work does not grow with the number of missed times. */
function latestTime(next: Schedule['next'], afterMs: number, nowMs: number): number | undefined {
  let dueMs = next(afterMs);
  if (dueMs > nowMs) return undefined;
  let boundMs = nowMs;
  while (next(dueMs) <= nowMs) {
    const middleMs = Math.floor((dueMs + boundMs) / 2);
    const laterMs = next(middleMs);
    if (laterMs <= nowMs) dueMs = laterMs;
    else boundMs = middleMs;
  }
  return dueMs;
}
