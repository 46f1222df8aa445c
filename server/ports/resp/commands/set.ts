import { compareExchange } from '../../../../proto/counters/operations/compare-exchange.ts';
import { exchange } from '../../../../proto/counters/operations/exchange.ts';
import { get } from '../../../../proto/counters/operations/get.ts';
import type { RowWriter } from '../../../../proto/counters/row-writer.ts';
import { IF_EXISTS, REPLACE_TTL } from '../../../../proto/counters/rows.ts';
import { arityError, syntaxError } from '../protocol/errors.ts';
import { OK, nil } from '../protocol/reply.ts';
import type { Request } from '../protocol/request.ts';
import { beginRow, valueAt } from './arguments.ts';
import {
  WRITES_KEY,
  valueReply,
  type CommandContext,
  type DataCommand,
  type DataCommands,
  type LeaderPart,
  type RowsReply,
} from './command.ts';
import { isTimeUnit, optionExpiryOf, type ExpiryTime, type TimeUnit } from './expiry-time.ts';
import { countExisting } from './keys.ts';

const FIELD = exchange.layout.field;
const WRITES_PAIRS = { arity: -3, access: 'write', keys: { last: -1, step: 2 } } as const;

const setReply: RowsReply = (results, protocol) => (results.isDone() ? OK : nil(protocol));
const notSetReply: RowsReply = (_results, protocol) => nil(protocol);
const doneReply: RowsReply = (results) => Number(results.isDone());

export const SET_COMMANDS: DataCommands = {
  set: { ...WRITES_KEY, arity: -3, decode: decodeSet },
  setex: setWithTtl('ex'),
  psetex: setWithTtl('px'),
  setnx: {
    ...WRITES_KEY,
    arity: 3,
    decode: (request, { rows }) => {
      beginExchange(rows, request).set(FIELD.ifAbsent, true);
      return doneReply;
    },
  },
  getset: {
    ...WRITES_KEY,
    arity: 3,
    decode: (request, { rows }) => {
      beginExchange(rows, request).modify(REPLACE_TTL);
      return valueReply;
    },
  },
  mset: {
    ...WRITES_PAIRS,
    decode: (request, { rows }) => {
      const { count } = rows;
      checkPairs(request);
      writePairs(rows, request);
      rows.linkAfter(count);
      return setReply;
    },
  },
  msetnx: {
    ...WRITES_PAIRS,
    decode: (request) => {
      checkPairs(request);
      return SET_ALL_IF_ABSENT;
    },
  },
};

type Options = {
  /** For IFEQ, the position of the expected value. */
  condition?: 'nx' | 'xx' | number;
  expiry?: 'keepttl' | ExpiryTime;
  returnsOldValue: boolean;
};

function beginExchange(rows: RowWriter, request: Request, keyAt = 1, at = keyAt + 1): RowWriter {
  return beginRow(rows, exchange.layout, request, keyAt).set(FIELD.value, valueAt(request, at));
}

function setWithTtl(unit: TimeUnit): DataCommand {
  return {
    ...WRITES_KEY,
    arity: 4,
    decode: (request, context) => {
      const { ttlMs } = optionExpiryOf(request, { unit, at: 2 }, context);
      beginExchange(context.rows, request, 1, 3).set(FIELD.ttlMs, ttlMs);
      return setReply;
    },
  };
}

function decodeSet(request: Request, context: CommandContext): RowsReply {
  const { rows } = context;
  const { condition, expiry, returnsOldValue } = parseOptions(request);
  const { ttlMs, modifiers } = optionExpiryOf(request, expiry, context);
  if (typeof condition === 'number') {
    const { field } = compareExchange.layout;
    const value = valueAt(request, 2);
    const expected = request.integer(condition);
    // IFEQ compares text, so no counter equals `07` or `x`.
    beginRow(rows, expected === undefined ? get.layout : compareExchange.layout, request);
    if (expected === undefined) return returnsOldValue ? valueReply : notSetReply;
    rows.set(field.expectedValue, expected).set(field.newValue, value).set(field.ttlMs, ttlMs);
  } else {
    beginExchange(rows, request).set(FIELD.ttlMs, ttlMs);
  }
  if (condition === 'nx') rows.set(FIELD.ifAbsent, true);
  else if (condition !== undefined) rows.modify(IF_EXISTS);
  rows.modify(expiry === undefined ? REPLACE_TTL : modifiers);
  return returnsOldValue ? valueReply : setReply;
}

function parseOptions(request: Request): Options {
  const options: Options = { returnsOldValue: false };
  let at = 3;
  for (; at < request.length; at++) {
    const option = request.word(at);
    if (conflicts(option, options)) throw syntaxError();
    if (option === 'get') options.returnsOldValue = true;
    else if (option === 'nx' || option === 'xx') options.condition = option;
    else if (option === 'ifeq') options.condition = ++at;
    else if (option === 'keepttl') options.expiry = option;
    else if (isTimeUnit(option)) options.expiry = { unit: option, at: ++at };
    else throw syntaxError();
  }
  if (at > request.length) throw syntaxError();
  return options;
}

/** Every option except IFEQ may be repeated. */
function conflicts(option: string, { condition, expiry }: Options): boolean {
  if (option === 'get') return false;
  const expiryOption = typeof expiry === 'object' ? expiry.unit : expiry;
  const previous = option === 'keepttl' || isTimeUnit(option) ? expiryOption : condition;
  return previous !== undefined && previous !== option;
}

const SET_ALL_IF_ABSENT: LeaderPart = {
  type: 'leader',
  run: (request, leader) => {
    for (let at = 1; at < request.length; at += 2) beginRow(leader.rows, get.layout, request, at);
    if (countExisting(leader.execute()) > 0) return 0;
    writePairs(leader.rows, request);
    leader.execute();
    return 1;
  },
};

function checkPairs(request: Request): void {
  if (request.length % 2 === 0) throw arityError(request.word(0));
  for (let at = 2; at < request.length; at += 2) valueAt(request, at);
}

function writePairs(rows: RowWriter, request: Request): void {
  for (let at = 1; at < request.length; at += 2)
    beginExchange(rows, request, at).modify(REPLACE_TTL);
}
