import { DONE, type Result } from '../../../../proto/counters/results.ts';
import type { RowOperation } from '../../../../proto/counters/operation.ts';
import { IF_EXISTS, REPLACE_TTL } from '../../../../proto/counters/rows.ts';
import { OK, integer, nil, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import {
  argument,
  arityError,
  firstKey,
  keyOf,
  parseInteger,
  syntaxError,
  valueOf,
} from './arguments.ts';
import {
  WRITES_KEY,
  linked,
  planAll,
  planOne,
  valueReply,
  type CommandContext,
  type DataCommand,
  type DataCommands,
  type Plan,
} from './command.ts';
import {
  NO_EXPIRY,
  isTimeUnit,
  optionExpiryOf,
  type ExpiryTime,
  type TimeUnit,
} from './expiry-time.ts';

const WRITES_PAIRS = { access: 'write', keys: { last: -1, step: 2 } } as const;

export const SET_COMMANDS: DataCommands = {
  set: { ...WRITES_KEY, arity: -3, plan: planSet },
  setex: setWithTtl('setex', 'ex'),
  psetex: setWithTtl('psetex', 'px'),
  setnx: {
    ...WRITES_KEY,
    arity: 3,
    plan: (request) =>
      planOne({ ...exchangeOf(request), ifAbsent: true }, ({ status }) =>
        integer(status === DONE ? 1 : 0),
      ),
  },
  getset: {
    ...WRITES_KEY,
    arity: 3,
    plan: (request, context) => planOverwrite(exchangeOf(request), valueReply(context)),
  },
  mset: { ...WRITES_PAIRS, arity: -3, plan: planSetAll },
  msetnx: { ...WRITES_PAIRS, arity: -3, plan: planSetAllIfAbsent },
};

type Exchange = { readonly type: 'exchange'; readonly key: string; readonly value: bigint };

type Options = {
  condition?: 'nx' | 'xx' | { readonly equals: string };
  expiry?: 'keepttl' | ExpiryTime;
  returnsOldValue: boolean;
};

function exchangeOf(request: Request, valueAt = 2): Exchange {
  return { type: 'exchange', key: firstKey(request), value: valueOf(argument(request, valueAt)) };
}

function setWithTtl(name: string, unit: TimeUnit): DataCommand {
  return {
    ...WRITES_KEY,
    arity: 4,
    plan: (request, context) => {
      const expiry = optionExpiryOf({ unit, text: argument(request, 2) }, name, context);
      return planOne({ ...exchangeOf(request, 3), ...expiry }, () => OK);
    },
  };
}

/** Stores a value and clears the TTL. */
function planOverwrite(exchange: Exchange, reply: (old: Result) => Reply): Plan {
  return planOne({ ...exchange, modifiers: REPLACE_TTL }, reply);
}

function planSet(request: Request, context: CommandContext): Plan {
  const { condition, expiry, returnsOldValue } = parseOptions(request);
  const time = typeof expiry === 'object' ? optionExpiryOf(expiry, 'set', context) : NO_EXPIRY;
  const exchange = { ...exchangeOf(request), ...time };
  const notSet = nil(context.protocol);
  const oldValue = returnsOldValue ? valueReply(context) : undefined;
  const reply = oldValue ?? (({ status }: Result) => (status === DONE ? OK : notSet));
  if (condition === undefined) {
    return expiry === undefined ? planOverwrite(exchange, reply) : planOne(exchange, reply);
  }
  if (condition === 'nx') return planOne({ ...exchange, ifAbsent: true }, reply);
  const modifiers = time.modifiers | IF_EXISTS | (expiry === undefined ? REPLACE_TTL : 0);
  if (condition === 'xx') return planOne({ ...exchange, modifiers }, reply);
  const { key, value: newValue, ttlMs } = exchange;
  const expectedValue = parseInteger(condition.equals);
  // IFEQ compares text, so no counter equals `07` or `x`.
  if (expectedValue === undefined) return planOne({ type: 'get', key }, oldValue ?? (() => notSet));
  const type = 'compareExchange';
  return planOne({ type, key, expectedValue, newValue, ttlMs, modifiers }, reply);
}

function parseOptions(request: Request): Options {
  const options: Options = { returnsOldValue: false };
  for (let at = 3; at < request.length; at++) {
    const option = argument(request, at).toLowerCase();
    if (conflicts(option, options)) throw syntaxError();
    if (option === 'get') options.returnsOldValue = true;
    else if (option === 'nx' || option === 'xx') options.condition = option;
    else if (option === 'ifeq') options.condition = { equals: argument(request, ++at) };
    else if (option === 'keepttl') options.expiry = option;
    else if (isTimeUnit(option)) options.expiry = { unit: option, text: argument(request, ++at) };
    else throw syntaxError();
  }
  return options;
}

/** Every option except IFEQ may be repeated. */
function conflicts(option: string, { condition, expiry }: Options): boolean {
  if (option === 'get') return false;
  const expiryOption = typeof expiry === 'object' ? expiry.unit : expiry;
  const previous = option === 'keepttl' || isTimeUnit(option) ? expiryOption : condition;
  return previous !== undefined && previous !== option;
}

function planSetAll(request: Request): Plan {
  return planAll(linked(exchangesOf(request, 'mset')), () => OK);
}

function planSetAllIfAbsent(request: Request): Plan {
  const exchanges = exchangesOf(request, 'msetnx');
  return {
    run: (leader) => {
      const found = leader.execute(exchanges.map(({ key }) => ({ type: 'get', key })));
      if (found.some(({ exists }) => exists)) return integer(0);
      leader.execute(exchanges);
      return integer(1);
    },
  };
}

function exchangesOf(request: Request, name: string): RowOperation[] {
  if (request.length % 2 === 0) throw arityError(name);
  const operations: RowOperation[] = [];
  for (let at = 1; at < request.length; at += 2) {
    operations.push({
      type: 'exchange',
      key: keyOf(argument(request, at)),
      value: valueOf(argument(request, at + 1)),
      modifiers: REPLACE_TTL,
    });
  }
  return operations;
}
