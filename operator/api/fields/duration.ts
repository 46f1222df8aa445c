import { z } from 'zod';

const UNITS_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 } as const;

const PART = String.raw`([0-9]{1,9}|[0-9]{1,9}[.][0-9]{1,9})(ms|s|m|h)`;

/** Syntax of a duration, as in Kubernetes: numbers with units, such as `500ms` or `1h30m`. */
const DURATION = new RegExp(`^(${PART}){1,4}$`);

export const durationSchema = z.string().regex(DURATION).max(32);

/** Converts a duration to whole milliseconds. @throws RangeError if the syntax is invalid. */
export function durationMs(text: string): number {
  if (!DURATION.test(text)) {
    throw new RangeError(`"${text}" is not a duration such as 500ms, 30s, 5m or 1h30m`);
  }
  let ms = 0;
  for (const [, amount, unit] of text.matchAll(new RegExp(PART, 'g'))) {
    ms += Number(amount) * UNITS_MS[unit as keyof typeof UNITS_MS];
  }
  return Math.round(ms);
}
