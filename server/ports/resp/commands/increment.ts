import { INT64_MIN } from '../../../../proto/counters/operation.ts';
import { OVERFLOW, type Result } from '../../../../proto/counters/results.ts';
import { error, integer, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, firstKey, integerOf } from './arguments.ts';
import { CommandError, WRITES_KEY, planOne, type DataCommands, type Plan } from './command.ts';

export const INCREMENT_COMMANDS: DataCommands = {
  incr: { ...WRITES_KEY, arity: 2, plan: (request) => planAdd(request, 1n) },
  decr: { ...WRITES_KEY, arity: 2, plan: (request) => planAdd(request, -1n) },
  incrby: {
    ...WRITES_KEY,
    arity: 3,
    plan: (request) => planAdd(request, integerOf(argument(request, 2))),
  },
  decrby: { ...WRITES_KEY, arity: 3, plan: planDecrementBy },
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
