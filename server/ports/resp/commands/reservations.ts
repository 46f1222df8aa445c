// The commands on reservations. They are this server's own, so their errors name the argument.
import { TTL_MS_MAX, type RowOperation } from '../../../../proto/counters/operation.ts';
import {
  extendOperations,
  mismatchOf,
  reserveOperations,
  reserveResult,
  settleOperations,
  type Hold,
} from '../../../../proto/counters/reservations.ts';
import { DONE, type Result } from '../../../../proto/counters/results.ts';
import { array, error, integer, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, arityError, dialectOf, integerOf, keyOf } from './arguments.ts';
import { CommandError, planAll, resultOf, type DataCommands, type Plan } from './command.ts';

const FIRST_HOLD_AT = 4;
const HOLD_ARGUMENTS = 3;

const DIALECT = dialectOf({ ttlMs: 'ttl-ms', holds: 'keys' });

export const RESERVATION_COMMANDS: DataCommands = {
  'atomic.reserve': {
    // One less than the minimum, so that a missing RELEASE or KEEP gets its own error.
    arity: -(FIRST_HOLD_AT + HOLD_ARGUMENTS - 1),
    access: 'write',
    keys: { first: FIRST_HOLD_AT, last: -1, step: HOLD_ARGUMENTS },
    plan: planReserve,
  },
  'atomic.settle': {
    arity: -3,
    access: 'write',
    countOperations: ({ length }) => length - 2,
    plan: (request) => {
      const amounts = request.slice(2).map((text) => integerOf(text, 'amount'));
      return planCall(settleOperations(idOf(request), amounts, DIALECT), appliedReply);
    },
  },
  'atomic.extend': {
    arity: 3,
    access: 'write',
    plan: (request) =>
      planCall(extendOperations(idOf(request), ttlOf(request), DIALECT), appliedReply),
  },
};

function planReserve(request: Request): Plan {
  const mode = argument(request, 3).toLowerCase();
  if (mode !== 'release' && mode !== 'keep') {
    throw new CommandError('ERR syntax error; give RELEASE or KEEP after ttl-ms');
  }
  if ((request.length - FIRST_HOLD_AT) % HOLD_ARGUMENTS !== 0) {
    throw arityError('atomic.reserve');
  }
  const holds: Hold[] = [];
  for (let at = FIRST_HOLD_AT; at < request.length; at += HOLD_ARGUMENTS) {
    holds.push({
      key: keyOf(argument(request, at)),
      amount: integerOf(argument(request, at + 1), 'amount'),
      max: integerOf(argument(request, at + 2), 'max'),
    });
  }
  const given = { id: idOf(request), ttlMs: ttlOf(request), keepOnExpiry: mode === 'keep', holds };
  return planCall(reserveOperations(given, DIALECT), (results) => {
    const { applied, values } = reserveResult(results);
    return array([Number(applied), ...values].map(integer));
  });
}

function planCall(operations: RowOperation[], reply: (results: readonly Result[]) => Reply): Plan {
  return planAll(operations, (results) => {
    const [head] = operations;
    const mismatch = head && mismatchOf(head, resultOf(results, 0), DIALECT);
    return mismatch === undefined ? reply(results) : error(`ERR ${mismatch}`);
  });
}

function appliedReply(results: readonly Result[]): Reply {
  return integer(Number(resultOf(results, 0).status === DONE));
}

/** An empty ID is a mistake, such as an unset variable, and would be shared by all its callers. */
function idOf(request: Request): string {
  const id = argument(request, 1);
  return id === '' ? id : keyOf(id);
}

function ttlOf(request: Request): number {
  const ttlMs = integerOf(argument(request, 2), 'ttl-ms');
  if (ttlMs >= 1n && ttlMs <= TTL_MS_MAX) return Number(ttlMs);
  throw new CommandError(`ERR ttl-ms: ${ttlMs} is not valid; use 1 ms to 100 years`);
}
