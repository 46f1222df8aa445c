// Commands that read or delete keys.
import type { ResultReader } from '../../../../common/counters/result-reader.ts';
import { count } from '../../../../common/counters/operations/count.ts';
import { deletion } from '../../../../common/counters/operations/delete.ts';
import { get } from '../../../../common/counters/operations/get.ts';
import type { Layout } from '../../../../common/counters/operations/layout.ts';
import { memoryUsage } from '../../../../common/counters/operations/memory-usage.ts';
import { holdsBytes } from '../../../../common/counters/results.ts';
import { CommandError, arityError, syntaxError } from '../protocol/errors.ts';
import { bulk, encoded, error, nil, simple, type Protocol, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request.ts';
import { beginRow, checkValueSize, integerAt, setIfText } from './arguments.ts';
import {
  changedReply,
  READS_KEY,
  valueReply,
  WRITES_KEY,
  WRONG_TYPE,
  type CommandContext,
  type DataCommand,
  type DataCommands,
  type LeaderPart,
  type RowsReply,
} from './command.ts';
import { rejectDigestOption } from './unsupported.ts';

const ALL_KEYS = { arity: -2, keys: { last: -1, step: 1 } } as const;

export const KEY_COMMANDS: DataCommands = {
  get: readsKey(valueReply),
  type: readsKey(typeReply),
  strlen: readsKey(lengthReply),
  getrange: { ...READS_KEY, arity: 4, decode: decodeGetRange },
  getdel: { ...WRITES_KEY, arity: 2, decode: () => GET_AND_DELETE },
  mget: { ...ALL_KEYS, access: 'read', decode: onEachKey(get.layout, valuesReply) },
  exists: { ...ALL_KEYS, access: 'read', decode: onEachKey(get.layout, countExisting) },
  del: { ...ALL_KEYS, access: 'write', decode: onEachKey(deletion.layout, countExisting) },
  unlink: { ...ALL_KEYS, access: 'write', decode: onEachKey(deletion.layout, countExisting) },
  delifeq: { ...WRITES_KEY, arity: 3, decode: decodeDeleteIfEqual },
  delex: { ...WRITES_KEY, arity: -2, decode: decodeDelex },
  dbsize: { arity: 1, access: 'read', decode: decodeSize },
  'memory|usage': {
    arity: -3,
    access: 'read',
    keys: { first: 2, last: 2, step: 1 },
    decode: decodeMemoryUsage,
  },
};

/** Returns a command that reads its only argument. */
export function readsKey(reply: RowsReply): DataCommand {
  return { ...READS_KEY, arity: 2, decode: onEachKey(get.layout, reply) };
}

function onEachKey(layout: Layout, reply: RowsReply): DataCommand['decode'] {
  return (request, { rows }) => {
    const first = rows.count;
    for (let at = 1; at < request.length; at++) beginRow(rows, layout, request, at);
    // A sequence rejects its deletion, and the error must then hold for all keys.
    if (!layout.isRead) rows.linkAfter(first);
    return reply;
  };
}

function typeReply(results: ResultReader): Reply {
  if (results.foundHash()) return simple('hash');
  return simple(results.exists() ? 'string' : 'none');
}

function lengthReply(results: ResultReader): Reply | number {
  if (results.foundHash()) return WRONG_TYPE;
  return results.exists() ? results.text().length : 0;
}

function valuesReply(results: ResultReader, protocol: Protocol): Reply {
  let reply = `*${results.count}\r\n`;
  for (let at = 0; at < results.count; at++)
    reply += results.foundHash(at) ? nil(protocol) : encoded(valueReply(results, protocol, at));
  return reply;
}

export function countExisting(results: ResultReader): number {
  let existing = 0;
  for (let at = 0; at < results.count; at++) existing += Number(results.exists(at));
  return existing;
}

/** Both ends are included, and a negative one counts from the end of the value. */
function decodeGetRange(request: Request, { rows }: CommandContext): RowsReply {
  const start = Number(integerAt(request, 2));
  const end = Number(integerAt(request, 3));
  beginRow(rows, get.layout, request);
  return (results) => {
    if (results.foundHash()) return WRONG_TYPE;
    if (!results.exists() || (start < 0 && end < start)) return bulk('');
    const text = results.text();
    const offsetOf = (index: number): number =>
      index < 0 ? Math.max(0, text.length + index) : index;
    return bulk(text.slice(offsetOf(start), offsetOf(end) + 1));
  };
}

/**
 * Adds the row that deletes the first argument, whose value a get has just found. It names a number,
 * so that a counter with open reservations rejects it.
 */
export function writeTaking({ rows }: CommandContext, request: Request, found: ResultReader): void {
  const value = holdsBytes(found.status()) ? undefined : found.value();
  beginRow(rows, deletion.layout, request).set(deletion.layout.field.expectedValue, value);
}

const GET_AND_DELETE: LeaderPart = {
  type: 'leader',
  run: (request, leader) => {
    beginRow(leader.rows, get.layout, request);
    const before = leader.execute();
    const reply = valueReply(before, leader.protocol);
    if (before.foundHash()) return reply;
    writeTaking(leader, request, before);
    leader.execute();
    return reply;
  },
};

/** The expected value is the last argument. */
function decodeDeleteIfEqual(
  request: Request,
  { rows }: CommandContext,
  reply: RowsReply = changedReply,
): RowsReply {
  const at = request.length - 1;
  const { field } = deletion.layout;
  beginRow(rows, deletion.layout, request).set(field.expectedValue, request.integer(at));
  setIfText(rows, field.expectedText, request, at);
  return reply;
}

const NOT_A_STRING = error('ERR Key should be of string type if conditions are specified');

const delexReply: RowsReply = (results) =>
  results.foundHash() ? NOT_A_STRING : changedReply(results);

/** As in Redis, an unknown condition is an error only if the key exists. */
const DELETE_IF_DIFFERENT: LeaderPart = {
  type: 'leader',
  run: (request, leader) => {
    beginRow(leader.rows, get.layout, request);
    const before = leader.execute();
    if (before.foundHash()) return NOT_A_STRING;
    if (!before.exists()) return 0;
    if (request.word(2) !== 'ifne')
      throw new CommandError('ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE');
    if (before.text() === request.text(3)) return 0;
    writeTaking(leader, request, before);
    return changedReply(leader.execute());
  },
};

/** DELEX key [IFEQ value | IFNE value], as in Redis 8.8. */
function decodeDelex(request: Request, context: CommandContext): RowsReply | LeaderPart {
  if (request.length === 2) {
    beginRow(context.rows, deletion.layout, request);
    return countExisting;
  }
  if (request.length !== 4) throw arityError('delex');
  const condition = request.word(2);
  rejectDigestOption(condition);
  checkValueSize(request, 3);
  return condition === 'ifeq'
    ? decodeDeleteIfEqual(request, context, delexReply)
    : DELETE_IF_DIFFERENT;
}

const sizeReply: RowsReply = (results) => results.value();

function decodeSize(_request: Request, { rows }: CommandContext): RowsReply {
  rows.begin(count.layout, 0n);
  return sizeReply;
}

const memoryUsageReply: RowsReply = (results, protocol) =>
  results.exists() ? results.value() : nil(protocol);

function decodeMemoryUsage(request: Request, { rows }: CommandContext): RowsReply {
  for (let at = 3; at < request.length; at += 2) {
    if (request.word(at) !== 'samples' || integerAt(request, at + 1) < 0) throw syntaxError();
  }
  beginRow(rows, memoryUsage.layout, request, 2);
  return memoryUsageReply;
}
