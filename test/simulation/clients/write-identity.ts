import { Buffer } from 'node:buffer';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import { beforeEvents } from '../model/event-rules.ts';
import { behindWaiters } from '../model/lock-rules.ts';

/** The operations of one call that are applied together. */
export type Write = { readonly operations: readonly RowOperation[]; readonly transaction: boolean };

/**
 * Puts values below the sign bit but above the range that a JavaScript number represents exactly.
 */
const HUGE_SHIFT = 56n;
const SHIFT = 40n;
const UNIQUE_MIN = 1n << SHIFT;

/** Clients increment these keys by compare-exchange, so two of them can send the same write. */
export const COUNTERS = [100n, 101n] as const;

/** Returns a value that identifies one write attempt of one client. */
export function uniqueValue(author: {
  readonly client: number;
  readonly sequence: number;
  readonly huge: boolean;
}): bigint {
  const shift = author.huge ? HUGE_SHIFT : SHIFT;
  return (BigInt(author.client + 1) << shift) | BigInt(author.sequence);
}

/** Two adds look the same in the log, so clients mark such a write with a get of a unique ID. */
export function isMarker({ type, key }: RowOperation): boolean {
  return type === 'get' && typeof key === 'bigint' && key >= UNIQUE_MIN;
}

/** A server appends this to each write that may share a batch, so that the log shows its end. */
export const SEPARATOR = { type: 'get', key: -UNIQUE_MIN } as const;

/** Returns whether no other write has the same identity. */
export function isUnique({ operations }: Write): boolean {
  return operations.some((operation) => {
    if (operation.type === 'compareExchange') {
      // A counter can be large too: when it has become a rate, its value is a time.
      const isIncrement = COUNTERS.some((key) => key === operation.key);
      return !isIncrement && operation.newValue >= UNIQUE_MIN;
    }
    if (operation.type === 'exchange') return operation.value >= UNIQUE_MIN;
    return isMarker(operation);
  });
}

/** Returns a text that is equal for a client's write and for the same write in the log. */
export function identityOf({ operations, transaction }: Write): string {
  // The leader may lower the maximum of a lock, and log the rows of an earlier format.
  const { bytes } = encodeRows(behindWaiters(operations).map(beforeEvents));
  return `${transaction ? 'T' : 'B'}${Buffer.from(bytes).toString('latin1')}`;
}

/** Formats operations or results for a trace or a violation. */
export function describe(value: unknown): string {
  const text = JSON.stringify(value, (_, one: unknown) =>
    typeof one === 'bigint' ? `${one}` : one,
  );
  return text.replaceAll('"', '');
}
