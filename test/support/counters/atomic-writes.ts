import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { WriteBatch } from '../../../common/counters/write-batch.ts';

/** `['exchange', id, new]` or `['cas', id, expected, new]`. */
export type Write = readonly [kind: 'exchange' | 'cas', id: bigint, first: bigint, second?: bigint];

/** Returns a batch of writes. A compare-exchange with one value both expects and stores it. */
export function writes(operations: readonly Write[]): WriteBatch {
  const rows = encodeRows(
    operations.map(([kind, key, first, second = first]) =>
      kind === 'exchange'
        ? { type: 'exchange', key, value: first }
        : { type: 'compareExchange', key, expectedValue: first, newValue: second },
    ),
  );
  return { rows };
}

export function int64Column(values: readonly bigint[]): Uint8Array {
  const bytes = new Uint8Array(values.length * 8);
  const view = new DataView(bytes.buffer);
  for (const [at, value] of values.entries()) view.setBigInt64(at * 8, value, true);
  return bytes;
}

export function int64Values(column: Uint8Array): bigint[] {
  const view = new DataView(column.buffer, column.byteOffset, column.byteLength);
  return Array.from({ length: column.length / 8 }, (_, at) => view.getBigInt64(at * 8, true));
}
