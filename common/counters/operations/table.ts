import { add } from './add.ts';
import { compareExchange } from './compare-exchange.ts';
import { count } from './count.ts';
import { deletion } from './delete.ts';
import { draw, source } from './draw.ts';
import { exchange } from './exchange.ts';
import { expire } from './expire.ts';
import { get } from './get.ts';
import type { Layout } from './layout.ts';
import { memoryUsage } from './memory-usage.ts';
import { once } from './once.ts';
import { extend, hold, lock, report, reserve, settle, settlement } from './reservation-rows.ts';
import { setHash } from './set-hash.ts';
import { setRate } from './set-rate.ts';
import { throttle } from './throttle.ts';

/** Written out, because an inferred type would lose the fields' docstrings in the client package. */
type ClientOperations = {
  readonly add: typeof add;
  readonly get: typeof get;
  readonly exchange: typeof exchange;
  readonly compareExchange: typeof compareExchange;
  readonly delete: typeof deletion;
  readonly expire: typeof expire;
  readonly throttle: typeof throttle;
};

/** The operations of all APIs by their type, in the order in which help texts list them. */
export const CLIENT_OPERATIONS: ClientOperations = {
  add,
  get,
  exchange,
  compareExchange,
  delete: deletion,
  expire,
  throttle,
};

/** All operations by their type, including the member-only ones and the rows of reservations. */
export const OPERATIONS = {
  ...CLIENT_OPERATIONS,
  count,
  reserve,
  hold,
  settle,
  settlement,
  extend,
  report,
  setRate,
  memoryUsage,
  lock,
  setHash,
  once,
  draw,
  source,
};

export type OperationType = keyof typeof CLIENT_OPERATIONS;
export type RowType = keyof typeof OPERATIONS;

export const LAYOUTS: readonly Layout<RowType>[] = Object.values(OPERATIONS).map(
  ({ layout }) => layout,
);

export const OPERATION_TYPES = Object.values(CLIENT_OPERATIONS).map(({ layout }) => layout.type);

/** Whether a row is a whole operation of all APIs, with an entry in `CLIENT_OPERATIONS`. */
export function isOperationType(type: RowType): type is OperationType {
  return Object.hasOwn(CLIENT_OPERATIONS, type);
}

export function layoutOf(type: RowType): Layout<RowType> {
  return OPERATIONS[type].layout;
}

/** Whether an operation changes nothing, so that it needs no log entry. */
export function isRead({ type }: { readonly type: RowType }): boolean {
  return layoutOf(type).isRead;
}

/** Returns a type or a field name as lowercase words, such as `compare_exchange`. */
export function wordsOf(name: string, separator: '_' | '-'): string {
  return name.replaceAll(/[A-Z]/g, (letter) => separator + letter.toLowerCase());
}
