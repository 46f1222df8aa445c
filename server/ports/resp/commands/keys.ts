// Commands that read or delete keys.
import { DONE, type Result } from '../../../../proto/counters/results.ts';
import { array, integer, simple, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, firstKey, keyOf, parseInteger } from './arguments.ts';
import {
  planOne,
  valueReply,
  type Client,
  type Command,
  type Commands,
  type OperationsPlan,
  type Plan,
} from './command.ts';

export const KEY_COMMANDS: Commands = {
  get: onOneKey('get', valueReply),
  getdel: onOneKey('delete', valueReply),
  type: onOneKey('get', () => typeReply),
  mget: onEachKey('get', (client) => {
    const reply = valueReply(client);
    return (results) => array(results.map(reply));
  }),
  exists: onEachKey('get', () => countExisting),
  del: onEachKey('delete', () => countExisting),
  unlink: onEachKey('delete', () => countExisting),
  delifeq: { arity: 3, plan: planDeleteIfEqual },
  dbsize: {
    arity: 1,
    plan: () => planOne({ type: 'count', key: 0n }, ({ value }) => integer(value)),
  },
};

function onOneKey(
  type: 'get' | 'delete',
  replyFor: (client: Client) => (result: Result) => Reply,
): Command {
  return {
    arity: 2,
    plan: (request, client) => planOne({ type, key: firstKey(request) }, replyFor(client)),
  };
}

function onEachKey(
  type: 'get' | 'delete',
  replyFor: (client: Client) => OperationsPlan['reply'],
): Command {
  return {
    arity: -2,
    keyCount: (request) => request.length - 1,
    plan: (request, client) => ({
      operations: request.slice(1).map((key) => ({ type, key: keyOf(key) })),
      reply: replyFor(client),
    }),
  };
}

function typeReply({ exists }: Result): Reply {
  return simple(exists ? 'string' : 'none');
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
