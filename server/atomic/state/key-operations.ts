// What each operation does to each kind of key. `Counters` consults this table, and nothing else
// decides it. docs/reference/generated/key-rules.md shows the result.
//
// Every column is required and has no default, so that the author of an operation answers each question.
import { FENCE_RAISED_MAX } from '../../../common/counters/locks.ts';
import { OPERATIONS, type OperationType } from '../../../common/counters/operations/table.ts';
import { DONE } from '../../../common/counters/results.ts';
import type { RowReader } from '../../../common/counters/row-reader.ts';
import { IF_EXISTS, REPLACE_TTL } from '../../../common/counters/rows.ts';
import {
  addToSequence,
  compareExchangeSequence,
  deleteUnderRule,
  exchangeSequence,
  expireUnderRule,
  ignoreRule,
  rejectUnderRule,
  type UnderRule,
} from './sequences/sequence-writes.ts';
import {
  allowsExpiry,
  compareExchange,
  exchange,
  expire,
  matches,
  remove,
  reportBytes,
  reportCount,
  setHash,
} from './values/any-kind.ts';
import { setRate, throttle } from './values/bucket.ts';
import { add } from './values/counter.ts';
import type { CounterCursor } from './values/cursor.ts';
import { markEvent } from './values/event.ts';

/** The rows that are a whole operation on one key. */
export type KeyRowType = OperationType | 'once' | 'count' | 'setRate' | 'setHash' | 'memoryUsage';

/** Whether a row may be executed on the current key. If not, the caller gets an error. */
type Accepts = (row: RowReader, current: CounterCursor) => boolean;

export type KeyRules = {
  /** A text has no number. `expire` needs none, so it is accepted, and `add` is not. */
  readonly onText: Accepts;
  /** As `onText`, but a hash cannot be compared with a text either. */
  readonly onHash: Accepts;
  /**
   * A rate's value and TTL are the state of its bucket. Accept only a row that treats the key as a
   * rate, deletes it, or changes nothing. `add` would make it a counter.
   */
  readonly onRate: Accepts;
  /**
   * The value of a counter with open reservations includes their amounts, which a settlement later
   * replaces. Accept only a row that changes the value by a difference, as `add` does, or not at all.
   * After "reserve 40, store 50, release", the key would have 10. A plain delete discards the holds on purpose.
   */
  readonly onHolds: Accepts;
  /**
   * Any change could free a held lock or keep it taken, and its value means nothing to a user.
   * Accept a row whose condition fails: a library that uses `SET NX` must find the name taken.
   */
  readonly onLock: Accepts;
  /** Accept only a row that cannot make the counter of fencing numbers repeat one, as raising it cannot. */
  readonly onFenceKey: Accepts;
  /** Decides for a key under a sequence rule, which must never repeat a number. */
  readonly onSequence: UnderRule;
};

type KeyOperation = KeyRules & {
  /** Executes an accepted row on the current key, and returns its status. */
  readonly apply: (current: CounterCursor, row: RowReader) => number;
  /**
   * Whether the row affects only the value and the TTL of its key. If a script repeats such rows, the
   * leader logs only their result: 15 bytes for 1,000 calls of `INCRBY`. `throttle` also stores its rate.
   */
  readonly isReplaceable: boolean;
};

const ADD = OPERATIONS.add.layout.field;
const EXCHANGE = OPERATIONS.exchange.layout.field;
const COMPARE_EXCHANGE = OPERATIONS.compareExchange.layout.field;
const DELETE = OPERATIONS.delete.layout.field;
const SOURCE = OPERATIONS.source.layout.field;

const always: Accepts = () => true;
const never: Accepts = () => false;
const isIfAbsent: Accepts = (row) => row.hasField(EXCHANGE.ifAbsent);
/** gRPC can set none of these, so it cannot destroy a value that it cannot read. */
const replacesAnyKind: Accepts = (row) =>
  row.hasField(EXCHANGE.text) || row.has(IF_EXISTS | REPLACE_TTL);
const failsComparison: Accepts = (row, current) => !matches(current, row, COMPARE_EXCHANGE);
const isPlainDelete: Accepts = (row) => row.fieldBits === 0;
const deletesNothing: Accepts = (row, current) =>
  row.fieldBits !== 0 && !matches(current, row, DELETE);

/** Whether an add only raises the counter, so that an application can continue above its own fencing numbers. */
function addRaisesFence(row: RowReader, { value }: CounterCursor): boolean {
  if (row.ttlMs !== undefined || row.hasField(ADD.saturate)) return false;
  const delta = row.int64(ADD.delta) ?? 0n;
  return delta > 0n && value + delta <= FENCE_RAISED_MAX;
}

export const KEY_OPERATIONS: Readonly<Record<KeyRowType, KeyOperation>> = {
  get: {
    apply: () => DONE,
    onText: never,
    onHash: never,
    onRate: never,
    onHolds: always,
    onLock: never,
    onFenceKey: always,
    onSequence: ignoreRule,
    isReplaceable: true,
  },
  add: {
    apply: add,
    onText: never,
    onHash: never,
    onRate: never,
    onHolds: always,
    onLock: never,
    onFenceKey: addRaisesFence,
    onSequence: addToSequence,
    isReplaceable: true,
  },
  exchange: {
    apply: exchange,
    onText: replacesAnyKind,
    onHash: replacesAnyKind,
    onRate: isIfAbsent,
    onHolds: isIfAbsent,
    onLock: isIfAbsent,
    onFenceKey: never,
    onSequence: exchangeSequence,
    isReplaceable: true,
  },
  compareExchange: {
    apply: compareExchange,
    onText: (row) => row.hasField(COMPARE_EXCHANGE.expectedText),
    onHash: never,
    onRate: failsComparison,
    onHolds: failsComparison,
    onLock: failsComparison,
    onFenceKey: never,
    onSequence: compareExchangeSequence,
    isReplaceable: true,
  },
  delete: {
    apply: remove,
    onText: (row) => !row.hasField(DELETE.expectedValue),
    onHash: isPlainDelete,
    onRate: always,
    // A caller that names the value is taking it, and a later settlement would be missing from it.
    onHolds: (row, current) => isPlainDelete(row, current) || deletesNothing(row, current),
    onLock: deletesNothing,
    onFenceKey: never,
    onSequence: deleteUnderRule,
    isReplaceable: true,
  },
  expire: {
    apply: expire,
    onText: always,
    onHash: always,
    onRate: (row, current) => row.ttlMs === 0 || !allowsExpiry(current, row),
    onHolds: always,
    onLock: never,
    onFenceKey: never,
    onSequence: expireUnderRule,
    isReplaceable: true,
  },
  throttle: {
    apply: throttle,
    onText: never,
    onHash: never,
    onRate: always,
    // `apply` rejects every counter.
    onHolds: always,
    onLock: never,
    onFenceKey: never,
    onSequence: rejectUnderRule,
    isReplaceable: false,
  },
  once: {
    apply: markEvent,
    onText: never,
    onHash: never,
    onRate: never,
    // `apply` changes no existing key.
    onHolds: always,
    onLock: never,
    onFenceKey: never,
    onSequence: rejectUnderRule,
    isReplaceable: false,
  },
  setRate: {
    apply: setRate,
    onText: never,
    onHash: never,
    onRate: always,
    // `apply` rejects a counter with holds.
    onHolds: always,
    onLock: never,
    onFenceKey: never,
    onSequence: rejectUnderRule,
    isReplaceable: false,
  },
  setHash: {
    apply: setHash,
    onText: always,
    onHash: always,
    onRate: never,
    onHolds: never,
    onLock: never,
    onFenceKey: never,
    onSequence: rejectUnderRule,
    isReplaceable: true,
  },
  memoryUsage: {
    apply: reportBytes,
    onText: always,
    onHash: always,
    onRate: always,
    onHolds: always,
    onLock: always,
    onFenceKey: always,
    onSequence: ignoreRule,
    isReplaceable: false,
  },
  count: {
    apply: reportCount,
    onText: always,
    onHash: always,
    onRate: always,
    onHolds: always,
    onLock: always,
    onFenceKey: always,
    onSequence: ignoreRule,
    isReplaceable: false,
  },
};

/** For each source of a draw. */
export const SOURCE_RULES: KeyRules = {
  onText: never,
  onHash: never,
  onRate: never,
  // Holds raise the value. That uses up a source that counts up, but would add to a balance.
  onHolds: (row) => !row.hasField(SOURCE.min),
  onLock: never,
  onFenceKey: never,
  onSequence: rejectUnderRule,
};

/** Whether a row is a whole operation on one key, unlike the rows of reservations. */
export function isKeyRowType(type: string): type is KeyRowType {
  return Object.hasOwn(KEY_OPERATIONS, type);
}
