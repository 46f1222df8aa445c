import { INT64_MIN } from '../../../../proto/counters/operation.ts';
import { OVERFLOW, type Result } from '../../../../proto/counters/results.ts';
import { error, integer, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, firstKey, integerOf } from './arguments.ts';
import { CommandError, planOne, type Commands, type Plan } from './command.ts';

export const INCREMENT_COMMANDS: Commands = {
  incr: { arity: 2, plan: (request) => planAdd(request, 1n) },
  decr: { arity: 2, plan: (request) => planAdd(request, -1n) },
  incrby: { arity: 3, plan: (request) => planAdd(request, integerOf(argument(request, 2))) },
  decrby: { arity: 3, plan: planDecrementBy },
};

function planDecrementBy(request: Request): Plan {
  const amount = integerOf(argument(request, 2));
  if (amount === INT64_MIN) throw new CommandError('ERR decrement would overflow');
  return planAdd(request, -amount);
}

function planAdd(request: Request, delta: bigint): Plan {
  return planOne({ type: 'add', key: firstKey(request), delta }, sumReply);
}

function sumReply({ status, value }: Result): Reply {
  return status === OVERFLOW ? error('ERR increment or decrement would overflow') : integer(value);
}
