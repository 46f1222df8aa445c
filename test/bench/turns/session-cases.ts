// The batch kinds of the Session stream, and the row types that operation-cases.ts lacks.
// session-shapes.ts multiplies each row.
import { lockOperations } from '../../../common/counters/locks.ts';
import type { Key, RowOperation } from '../../../common/counters/operation.ts';
import { HOLDS_MAX } from '../../../common/counters/operations/reservation-rows.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import {
  ListRequest,
  ListReservationsRequest,
  OperationBatch_Kind as Kind,
  type OperationBatch,
} from '../../../proto/gen/atomic/v1/atomic.ts';
import type { Case } from './case.ts';
import {
  FEW,
  FEW_RESERVATIONS,
  HELD_KEYS,
  HOUR_MS,
  LONG_KEYS,
  MANY,
  MANY_RESERVATIONS,
  MIB,
  PLENTY,
  ROOMY,
  idOf,
  longKey,
  shortKey,
  times,
} from './data.ts';
import { batchOf, batchesOf, kind, message, operations, type Rows } from './session-shapes.ts';

const ttlMs = HOUR_MS;
const SHORT_KEYS = times(HOLDS_MAX, shortKey);
const MEMBERS_ONLY = { result: /^INVALID_ARGUMENT.*member/ };
export const IN_ONE_BATCH = { shapes: ['batch', 'batch that ends with a write'] } as const;

export function reserve(id: string, keys: readonly Key[], lastMax = PLENTY): RowOperation[] {
  const holds = keys.map((key, at): RowOperation => {
    return { type: 'hold', key, amount: 1n, max: at === keys.length - 1 ? lastMax : PLENTY };
  });
  return [{ type: 'reserve', key: id, parts: BigInt(keys.length), ttlMs }, ...holds];
}

export const settle = (id: string): RowOperation[] => [
  { type: 'settle', key: id, parts: 1n },
  { type: 'settlement', key: 0n, amount: 2n },
];

export const extend: Rows = (n) => [{ type: 'extend', key: idOf(0), ttlMs: ttlMs + n }];
const add: Rows = () => [{ type: 'add', key: 'k', delta: 1n }];
const get: Rows = () => [{ type: 'get', key: 'k' }];

export const throttle: Rows = () => [
  { type: 'throttle', key: 't', count: 999_983n, periodMs: 86_399_999, burst: 10n ** 9n, cost: 1n },
];

const ROW_CASES = [
  operations('count', () => [{ type: 'count', key: 0n }], {
    result: /code 7 is unknown/,
    shapes: ['batch'],
  }),
  operations('setRate', () => [{ type: 'setRate', key: 0n, ticksPerMs: 1n, ticksPerToken: 1n }], {
    result: /code 14 is unknown/,
    shapes: ['batch'],
  }),
  operations('setHash', () => [{ type: 'setHash', key: 0n, packed: '' }], {
    result: /code 17 is unknown/,
    shapes: ['batch'],
  }),
  operations('memoryUsage', () => [{ type: 'memoryUsage', key: 0n }], {
    result: /code 15 is unknown/,
    shapes: ['batch'],
  }),
  operations(
    'lock',
    (n) => lockOperations({ name: `l${n}`, token: idOf(n + 1), ttlMs, permits: 1, database: 0 }),
    { ...ROOMY, shapes: ['single', 'batch', 'small batches', 'write ID'] },
  ),
  operations('reserve', (n) => reserve(idOf(n + 1), HELD_KEYS), ROOMY),
  operations('reserve one key', (n) => reserve(idOf(n + 1), [shortKey(n)]), ROOMY),
  operations('reserve again', () => reserve(idOf(0), HELD_KEYS)),
  operations('reserve with other arguments', () => reserve(idOf(0), ['k']), {
    ...IN_ONE_BATCH,
    result: /^OK status 11$/,
  }),
  operations('reserve that fails at the last key', () => reserve(idOf(1), SHORT_KEYS, 0n), {
    ...IN_ONE_BATCH,
    result: /^OK status 2$/,
  }),
  operations('reserve and settle', () => [...reserve(idOf(1), SHORT_KEYS), ...settle(idOf(1))]),
  operations('settle a few', (n) => settle(idOf(n % FEW)), FEW_RESERVATIONS),
  // One batch is one entry, which no other write can pass.
  operations('settle', (n) => settle(idOf(n % MANY)), {
    ...MANY_RESERVATIONS,
    shapes: ['batch'],
    bystanderTimeoutMs: 5_000,
  }),
  operations('extend', extend),
  operations(
    'report',
    (n) => [
      { type: 'report', key: idOf(n % FEW), parts: 1n },
      { type: 'settlement', key: 0n, amount: BigInt(n + 2) },
    ],
    FEW_RESERVATIONS,
  ),
  operations('draw', () => [
    { type: 'draw', key: 0n, parts: BigInt(SHORT_KEYS.length), amount: 1n },
    ...SHORT_KEYS.map((key): RowOperation => ({ type: 'source', key, max: PLENTY })),
  ]),
  operations(
    'once',
    (n) => [
      { type: 'once', key: `once:${n}`, hashStart: 1n, hashEnd: BigInt(n), ttlMs },
      ...add(n),
    ],
    { ...ROOMY, shapes: ['small transactions'] },
  ),
];

const list = (prefix: string): Partial<OperationBatch> => ({
  kind: Kind.KIND_LIST,
  list: ListRequest.create({ prefix, pageSize: 1_000 }),
});

const holders = (name: string): Partial<OperationBatch> => ({
  kind: Kind.KIND_LIST_RESERVATIONS,
  reservations: ListReservationsRequest.create({ name, pageSize: 1_000 }),
});

const KIND_CASES = [
  kind('register', { kind: Kind.KIND_REGISTER_SESSION }),
  kind('close', { kind: Kind.KIND_CLOSE_SESSION, sessionId: 1 }),
  kind('list', list(''), LONG_KEYS),
  kind('list an absent prefix', list(longKey(9_999)), LONG_KEYS),
  kind('list reservations', holders(''), MANY_RESERVATIONS),
  kind('list the holders of a key', holders(HELD_KEYS.at(-1) ?? ''), MANY_RESERVATIONS),
  kind(
    'describe a held key',
    { kind: Kind.KIND_DESCRIBE, describe: { name: HELD_KEYS.at(-1) ?? '', database: 0 } },
    MANY_RESERVATIONS,
  ),
  kind('ping', { kind: Kind.KIND_PING }),
  kind('register a member', { kind: Kind.KIND_REGISTER_MEMBER }, MEMBERS_ONLY),
  kind('evaluate', { kind: Kind.KIND_EVALUATE }, MEMBERS_ONLY),
  kind('empty batch', {}, { result: /is empty/ }),
];

const one = (rows: Rows) => () => [batchOf({ operations: encodeRows(rows(0)).bytes })];
const largest = (rows: Rows) => () => batchesOf(rows, Infinity);
/** The server decompresses a message of up to 16 KiB at once. */
const small = (rows: Rows) => () => batchesOf(rows, 600).slice(0, 1);
/** Repeats an empty field, given its tag. */
const filled = (tag: number, bytes = 4 * MIB - 1_024): Buffer =>
  Buffer.alloc(bytes, Buffer.of(tag, 0));
/** The tag and the length of a batch that `filled` fills. */
const BATCH_HEADER = Buffer.of(0x0a, 0x80, 0xf8, 0xff, 0x01);
/** The decoder gives up after many fields. */
const MAY_GIVE_UP = /^OK|cannot decode|too many fields/;

const MESSAGE_CASES = [
  ...Object.entries({ get, add, extend }).flatMap(([name, rows]) => [
    message(`${name}: largest batches in many streams`, largest(rows), { streams: 16, gzip: true }),
    message(`${name}: tiny messages`, one(rows), { messages: 20_000 }),
    message(`${name}: compressed messages`, small(rows), { messages: 1_000, gzip: true }),
  ]),
  message(
    'too many rows',
    () => [batchOf({ operations: encodeRows(times(500_000, get).flat()).bytes })],
    { result: /the limit is|at most/, messages: 4 },
  ),
  message('too many batches', one(get), { padding: () => filled(0x0a), result: /more than/ }),
  ...Object.entries({ 'unknown fields': 0x78, positions: 0x12 }).flatMap(([name, tag]) => [
    message(`4 MiB of ${name}`, one(get), {
      padding: () => filled(tag),
      messages: 4,
      result: MAY_GIVE_UP,
    }),
    message(`100 kB of ${name}`, one(get), { padding: () => filled(tag, 100_000), messages: 40 }),
    message(`compressed ${name}`, one(get), {
      padding: () => filled(tag, 16_000),
      messages: 1_000,
      gzip: true,
    }),
  ]),
  ...Object.entries({ 'request IDs': 0x5a, lists: 0x72 }).map(([name, tag]) =>
    message(`a batch with repeated ${name}`, one(get), {
      padding: () => Buffer.concat([BATCH_HEADER, filled(tag)]),
      result: MAY_GIVE_UP,
    }),
  ),
];

export const SESSION_CASES: readonly Case[] = [ROW_CASES, KIND_CASES, MESSAGE_CASES].flat(2);
