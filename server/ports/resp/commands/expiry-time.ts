import { INT64_MAX, INT64_MIN, TTL_MS_MAX } from '../../../../proto/counters/operation.ts';
import { ABSOLUTE } from '../../../../proto/counters/rows.ts';
import { integerOf } from './arguments.ts';
import { CommandError, LimitError, type CommandContext } from './command.ts';

/** The unit of an expiry time, named after the option of SET that selects it. */
export type TimeUnit = 'ex' | 'px' | 'exat' | 'pxat';

export type ExpiryTime = { readonly unit: TimeUnit; readonly text: string };

/** The fields of a row that set its expiry. With the modifier ABSOLUTE, `ttlMs` is a Unix time. */
export type RowExpiry = { readonly ttlMs: number | undefined; readonly modifiers: number };

export const NO_EXPIRY: RowExpiry = { ttlMs: undefined, modifiers: 0 };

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
 * Validates an expiry time and converts it to milliseconds. An absolute time stays absolute, because
 * only the leader's clock may convert it. This member's clock only checks the upper limits.
 *
 * @param command - the lowercase name for error messages.
 */
export function expiryOf(
  { unit, text }: ExpiryTime,
  command: string,
  context: CommandContext,
): RowExpiry {
  const { ms, isAbsolute } = UNITS[unit];
  const now = BigInt(context.server.wallTimeMs());
  const givenMs = integerOf(text) * ms;
  const expiresAt = isAbsolute ? givenMs : now + givenMs;
  if (givenMs < INT64_MIN || expiresAt > INT64_MAX) throw invalidTime(command);
  if (expiresAt - now > TTL_MS_MAX) {
    const { message } = invalidTime(command);
    throw new LimitError(`${message}; use at most 100 years from now, or no expiry`);
  }
  if (givenMs <= 0n) return { ttlMs: 0, modifiers: 0 };
  return { ttlMs: Number(givenMs), modifiers: isAbsolute ? ABSOLUTE : 0 };
}

/** As `expiryOf`, for the options of SET and similar commands, which must be positive numbers. */
export function optionExpiryOf(
  time: ExpiryTime,
  command: string,
  context: CommandContext,
): RowExpiry {
  if (integerOf(time.text) <= 0n) throw invalidTime(command);
  return expiryOf(time, command, context);
}

function invalidTime(command: string): CommandError {
  return new CommandError(`ERR invalid expire time in '${command}' command`);
}
