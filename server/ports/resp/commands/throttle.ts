// CL.THROTTLE key max_burst count period [quantity], as in redis-cell and Dragonfly.
import { INT64_MAX, TTL_MS_MAX } from '../../../../proto/counters/operation.ts';
import { NOT_A_BUCKET_TEXT, throttle } from '../../../../proto/counters/operations/throttle.ts';
import { MISMATCH } from '../../../../proto/counters/results.ts';
import { operationOf } from '../../../../proto/counters/validation.ts';
import { array, error, integer } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, arityError, dialectOf, firstKey, integerOf } from './arguments.ts';
import { WRITES_KEY, planOne, type DataCommands, type Plan } from './command.ts';

const MS_PER_SECOND = 1_000;
const ARGUMENTS_MAX = 6;
/** In place of the seconds until a retry: the call was allowed, or can never succeed. */
const NO_RETRY = -1;

const DIALECT = dialectOf({ burst: 'max_burst', cost: 'quantity' });

export const THROTTLE_COMMANDS: DataCommands = {
  'cl.throttle': { ...WRITES_KEY, arity: -5, plan: planThrottle },
};

function planThrottle(request: Request): Plan {
  if (request.length > ARGUMENTS_MAX) throw arityError('cl.throttle');
  const burst = integerOf(argument(request, 2), 'max_burst') + 1n;
  const count = integerOf(argument(request, 3), 'count');
  const period = integerOf(argument(request, 4), 'period');
  const periodMs = Number(period) * MS_PER_SECOND;
  const cost = integerOf(request[5] ?? '1', 'quantity');
  if (burst < 1n || burst > INT64_MAX) {
    throw DIALECT.error(`max_burst: ${burst - 1n} is not valid; use 0 to ${INT64_MAX - 1n}`);
  }
  if (periodMs < 1 || periodMs > TTL_MS_MAX) {
    throw DIALECT.error(`period: ${period} is not valid; use 1 second to 100 years`);
  }
  const draft = { type: 'throttle', key: firstKey(request), count, periodMs, cost, burst } as const;
  const operation = operationOf(draft, DIALECT);
  return planOne(operation, (result) => {
    if (result.status === MISMATCH) return error(`WRONGTYPE the key ${NOT_A_BUCKET_TEXT}`);
    const { applied, remaining, retryAfterMs, resetAfterMs } = throttle.api.result(
      result,
      operation,
    );
    const retryAfter = applied || retryAfterMs === undefined ? NO_RETRY : secondsOf(retryAfterMs);
    return array(
      [Number(!applied), burst, remaining, retryAfter, secondsOf(resetAfterMs)].map(integer),
    );
  });
}

/** Rounds up, so that a caller that waits this long is not early. */
function secondsOf(ms: number): number {
  return Math.ceil(ms / MS_PER_SECOND);
}
