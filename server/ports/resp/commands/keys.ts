// Commands that read or delete keys.
import { DONE, type Result } from '../../../../proto/counters/results.ts';
import { counterBytes } from '../../../atomic/counter-bytes.ts';
import { array, integer, nil, simple, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, firstKey, integerOf, keyOf, parseInteger, syntaxError } from './arguments.ts';
import {
  READS_KEY,
  WRITES_KEY,
  planOne,
  valueReply,
  type CommandContext,
  type DataCommand,
  type DataCommands,
  type OperationsPlan,
  type Plan,
} from './command.ts';

export const KEY_COMMANDS: DataCommands = {
  get: onOneKey('get', valueReply),
  getdel: onOneKey('delete', valueReply),
  type: onOneKey('get', () => typeReply),
  strlen: onOneKey('get', () => lengthReply),
  'memory|usage': {
    arity: -3,
    access: 'read',
    keys: { first: 2, last: 2, step: 1 },
    plan: planMemoryUsage,
  },
  mget: onEachKey('get', (context) => {
    const reply = valueReply(context);
    return (results) => array(results.map(reply));
  }),
  exists: onEachKey('get', () => countExisting),
  del: onEachKey('delete', () => countExisting),
  unlink: onEachKey('delete', () => countExisting),
  delifeq: { ...WRITES_KEY, arity: 3, plan: planDeleteIfEqual },
  dbsize: {
    arity: 1,
    access: 'read',
    plan: () => planOne({ type: 'count', key: 0n }, ({ value }) => integer(value)),
  },
};

function onOneKey(
  type: 'get' | 'delete',
  replyFor: (context: CommandContext) => (result: Result) => Reply,
): DataCommand {
  return {
    ...(type === 'get' ? READS_KEY : WRITES_KEY),
    arity: 2,
    plan: (request, context) => planOne({ type, key: firstKey(request) }, replyFor(context)),
  };
}

function onEachKey(
  type: 'get' | 'delete',
  replyFor: (context: CommandContext) => OperationsPlan['reply'],
): DataCommand {
  return {
    arity: -2,
    access: type === 'get' ? 'read' : 'write',
    keys: { last: -1, step: 1 },
    plan: (request, context) => ({
      operations: request.slice(1).map((key) => ({ type, key: keyOf(key) })),
      reply: replyFor(context),
    }),
  };
}

function typeReply({ exists }: Result): Reply {
  return simple(exists ? 'string' : 'none');
}

function lengthReply({ exists, value }: Result): Reply {
  return integer(exists ? String(value).length : 0);
}

/** Reports what the key counts towards the memory budget. */
function planMemoryUsage(request: Request, { protocol }: CommandContext): Plan {
  for (let at = 3; at < request.length; at += 2) {
    if (argument(request, at).toLowerCase() !== 'samples') throw syntaxError();
    if (integerOf(argument(request, at + 1)) < 0n) throw syntaxError();
  }
  const key = keyOf(argument(request, 2));
  return planOne({ type: 'get', key }, ({ exists }) =>
    exists ? integer(counterBytes(key)) : nil(protocol),
  );
}

function countExisting(results: readonly Result[]): Reply {
  return integer(results.filter(({ exists }) => exists).length);
}

function planDeleteIfEqual(request: Request): Plan {
  const key = firstKey(request);
  const expectedValue = parseInteger(argument(request, 2));
  if (expectedValue === undefined) return integer(0);
  return planOne({ type: 'delete', key, expectedValue }, ({ status, exists }) =>
    integer(status === DONE && exists ? 1 : 0),
  );
}
