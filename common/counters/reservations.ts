// The calls on reservations, for every API: their validation, their rows and their results. See
// docs/guides/reservations.md.
import type { Key, RowOperation } from './operation.ts';
import type { Arguments } from './operations/define.ts';
import { HOLDS_MAX, type hold } from './operations/reservation-rows.ts';
import { NOT_A_BUCKET_TEXT } from './operations/throttle.ts';
import { DONE, MISMATCH, NOT_APPLIED, type Result } from './results.ts';
import { countOf, operationOf, typeName, type Dialect } from './validation.ts';

/** The most rows of one report: one for each reservation, and one for each total. */
export const REPORT_ROWS_MAX = 1_024;

/** An amount to hold on one key. @interface */
export type Hold = { readonly key: Key } & Arguments<typeof hold.fields>;

export type ReserveArguments = {
  /** 1 to 512 bytes of UTF-8. */
  readonly id: string;
  readonly ttlMs: number;
  readonly keepOnExpiry?: boolean | undefined;
  readonly holds: readonly Hold[];
};

export type ReserveResult = {
  /** False if a key would exceed its maximum. Nothing has changed then. */
  readonly applied: boolean;
  /** The position of that key, from 0, or undefined if the reservation was made. */
  readonly failedIndex: number | undefined;
  /** The value of each key after the call. */
  readonly values: readonly bigint[];
};

/** A live reservation in a list. */
export type ReservationInfo = {
  readonly id: string;
  /** The remaining time in milliseconds. It may be up to about a second too long. */
  readonly ttlMs: number;
  readonly keepOnExpiry: boolean;
  /** The fencing number, if the reservation is a grant of a lock. */
  readonly fence?: bigint;
  readonly holds: readonly {
    /** An ID appears in its decimal form. */
    readonly name: string;
    /** The estimate, or the recorded usage if that is larger. */
    readonly amount: bigint;
    /** The usage that the holder has reported, unless that is 0. An expiry charges it. */
    readonly recorded?: bigint;
  }[];
};

// These functions throw the dialect's error for the first invalid argument. The dialect is asked for
// the names `id`, `holds` and `amounts`, and for those of the fields.

export function reserveOperations(given: ReserveArguments, dialect: Dialect): RowOperation[] {
  const { id, ttlMs, keepOnExpiry, holds } = given;
  const parts = countOf('holds', holds, HOLDS_MAX, dialect);
  const head = { type: 'reserve', key: id, parts, ttlMs, keepOnExpiry } as const;
  const rows: RowOperation[] = [operationOf(head, ofId(id, dialect))];
  for (const [index, each] of holds.entries()) {
    const nameOf = (field: string): string =>
      `${dialect.nameOf('holds')}[${index}].${dialect.nameOf(field)}`;
    rows.push(operationOf({ type: 'hold', ...each }, { error: dialect.error, nameOf }));
  }
  return rows;
}

/** @param amounts - one for all keys, or one for each. */
export function settleOperations(
  id: string,
  amounts: readonly (bigint | number)[],
  dialect: Dialect,
): RowOperation[] {
  return withAmounts('settle', id, amounts, dialect);
}

/** @param totals - all that was used so far: one for all keys, or one for each. */
export function reportOperations(
  id: string,
  totals: readonly bigint[],
  dialect: Dialect,
): RowOperation[] {
  return withAmounts('report', id, totals, dialect);
}

function withAmounts(
  type: 'settle' | 'report',
  id: string,
  amounts: readonly (bigint | number)[],
  dialect: Dialect,
): RowOperation[] {
  const parts = countOf('amounts', amounts, HOLDS_MAX, dialect);
  const rows: RowOperation[] = [operationOf({ type, key: id, parts }, ofId(id, dialect))];
  for (const [index, amount] of amounts.entries()) {
    const nameOf = (): string => `${dialect.nameOf('amounts')}[${index}]`;
    rows.push(
      operationOf({ type: 'settlement', key: 0n, amount }, { error: dialect.error, nameOf }),
    );
  }
  return rows;
}

export function extendOperations(id: string, ttlMs: number, dialect: Dialect): RowOperation[] {
  return [operationOf({ type: 'extend', key: id, ttlMs }, ofId(id, dialect))];
}

/** Converts the results of `reserveOperations`. */
export function reserveResult([head, ...holds]: readonly Result[]): ReserveResult {
  const failed = holds.findIndex(({ status }) => status === NOT_APPLIED);
  return {
    applied: head?.status === DONE,
    failedIndex: failed === -1 ? undefined : failed,
    values: holds.map(({ value }) => value),
  };
}

/** Returns the argument to which the rejection of `reserveOperations` applies, such as `holds[1]`. */
export function rejectedHoldOf(
  [head, ...holds]: readonly Result[],
  { nameOf }: Pick<Dialect, 'nameOf'>,
): string {
  const index = holds.findIndex(({ status }) => status === head?.status);
  return index === -1 ? nameOf('holds') : `${nameOf('holds')}[${index}]`;
}

/**
 * Returns the cause and the remedy if the arguments of a row do not match its reservation or its key.
 * Such a call has changed nothing.
 */
export function mismatchOf(
  { type }: Pick<RowOperation, 'type'>,
  { status, value }: Result,
  { nameOf }: Pick<Dialect, 'nameOf'>,
): string | undefined {
  if (status !== MISMATCH) return undefined;
  if (type === 'throttle') return `${nameOf('key')}: ${NOT_A_BUCKET_TEXT}`;
  return type === 'reserve'
    ? `${nameOf('id')}: a live reservation has this ID and other arguments; use a new ID`
    : `${nameOf('amounts')}: give one amount, or one for each key; the reservation has ${value}`;
}

/** Returns the dialect for a row whose key is a reservation's ID, which must be a string. */
function ofId(id: unknown, { nameOf, error }: Dialect): Dialect {
  if (typeof id !== 'string')
    throw error(`${nameOf('id')}: expected a string, got ${typeName(id)}`);
  return { error, nameOf: (field) => nameOf(field === 'key' ? 'id' : field) };
}
