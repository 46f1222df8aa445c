import { INT64_MAX, INT64_MIN, TTL_MS_MAX } from '../../../proto/counters/operation.ts';
import { integerOf } from './arguments.ts';
import { CommandError, LimitError, type Client } from './command.ts';

/** The unit of an expiry time, named after the option of SET that selects it. */
export type TimeUnit = 'ex' | 'px' | 'exat' | 'pxat';

export type ExpiryTime = { readonly unit: TimeUnit; readonly text: string };

const UNITS: Readonly<Record<TimeUnit, { readonly ms: bigint; readonly isAbsolute: boolean }>> = {
  ex: { ms: 1000n, isAbsolute: false },
  px: { ms: 1n, isAbsolute: false },
  exat: { ms: 1000n, isAbsolute: true },
  pxat: { ms: 1n, isAbsolute: true },
};

export function isTimeUnit(option: string): option is TimeUnit {
  return Object.hasOwn(UNITS, option);
}

/**
 * Converts an expiry time to a TTL in milliseconds, which is 0 if the time has passed. The group has
 * no wall clock, so an absolute time is converted with this member's.
 *
 * @param command - the lowercase name for error messages.
 */
export function ttlMsOf({ unit, text }: ExpiryTime, command: string, client: Client): number {
  const { ms, isAbsolute } = UNITS[unit];
  const now = BigInt(client.server.wallTimeMs());
  const givenMs = integerOf(text) * ms;
  const expiresAt = isAbsolute ? givenMs : now + givenMs;
  if (givenMs < INT64_MIN || expiresAt > INT64_MAX) throw invalidTime(command);
  if (expiresAt - now > TTL_MS_MAX) {
    const { message } = invalidTime(command);
 throw new LimitError(`${message}; use at most 100 years from now, or no expiry`);
  }
  return Math.max(0, Number(expiresAt - now));
}

/** As `ttlMsOf`, for the options of SET and similar commands, which must be positive numbers. */
export function optionTtlMsOf(time: ExpiryTime, command: string, client: Client): number {
  if (integerOf(time.text) <= 0n) throw invalidTime(command);
  return ttlMsOf(time, command, client);
}

function invalidTime(command: string): CommandError {
  return new CommandError(`ERR invalid expire time in '${command}' command`);
}
