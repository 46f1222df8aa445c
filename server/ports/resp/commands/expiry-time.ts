import { INT64_MAX, INT64_MIN, TTL_MS_MAX } from '../../../../common/counters/operation.ts';
import { ABSOLUTE } from '../../../../common/counters/rows.ts';
import { CommandError, LimitError } from '../protocol/errors.ts';
import type { Int64 } from '../protocol/reply.ts';
import type { Request } from '../protocol/request.ts';
import { integerAt } from './arguments.ts';
import type { CommandContext } from './command.ts';

/** The unit of an expiry time, named after the option of SET that selects it. */
export type TimeUnit = 'ex' | 'px' | 'exat' | 'pxat';

/** `at` is the position of the time in its request. */
export type ExpiryTime = { readonly unit: TimeUnit; readonly at: number };

/** The fields of a row that set its expiry. With the modifier ABSOLUTE, `ttlMs` is a Unix time. */
export type RowExpiry = { readonly ttlMs: number | undefined; readonly modifiers: number };

const NO_EXPIRY: RowExpiry = { ttlMs: undefined, modifiers: 0 };

const UNITS: Readonly<Record<TimeUnit, { readonly ms: number; readonly isAbsolute: boolean }>> = {
  ex: { ms: 1000, isAbsolute: false },
  px: { ms: 1, isAbsolute: false },
  exat: { ms: 1000, isAbsolute: true },
  pxat: { ms: 1, isAbsolute: true },
};

export function isTimeUnit(option: string): option is TimeUnit {
  return Object.hasOwn(UNITS, option);
}

/**
 * Validates an expiry time and converts it to milliseconds. An absolute time stays absolute, because
 * only the leader's clock may convert it. This member's clock only checks the upper limits.
 */
export function expiryOf(request: Request, time: ExpiryTime, context: CommandContext): RowExpiry {
  const { ms, isAbsolute } = UNITS[time.unit];
  const given = integerAt(request, time.at);
  const givenMs = Number(given) * ms;
  if (Math.abs(givenMs) > TTL_MS_MAX) {
    const nowMs = context.server.wallTimeMs();
    if (overflows(given, ms, isAbsolute ? 0 : nowMs)) throw invalidTime(request);
    if (givenMs - (isAbsolute ? nowMs : 0) > TTL_MS_MAX) {
      const { message } = invalidTime(request);
      throw new LimitError(`${message}; use at most 100 years from now, or no expiry`);
    }
  }
  if (givenMs <= 0) return { ttlMs: 0, modifiers: 0 };
  return { ttlMs: givenMs, modifiers: isAbsolute ? ABSOLUTE : 0 };
}

/** As `expiryOf`, for an option of SET or a similar command. Its time must be positive. */
export function optionExpiryOf(
  request: Request,
  option: ExpiryTime | string | undefined,
  context: CommandContext,
): RowExpiry {
  if (typeof option !== 'object') return NO_EXPIRY;
  if (integerAt(request, option.at) <= 0) throw invalidTime(request);
  return expiryOf(request, option, context);
}

/** Whether the Unix time in milliseconds would be outside int64. A number has too few digits for that. */
function overflows(given: Int64, unitMs: number, baseMs: number): boolean {
  if (typeof given === 'number') return false;
  const givenMs = given * BigInt(unitMs);
  return givenMs < INT64_MIN || givenMs + BigInt(baseMs) > INT64_MAX;
}

function invalidTime(request: Request): CommandError {
  return new CommandError(`ERR invalid expire time in '${request.word(0)}' command`);
}
