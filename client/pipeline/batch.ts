import type { BatchResult, OperationBatch } from '../../proto/gen/atomic/v1/atomic.ts';
import { Consistency } from '../../proto/gen/atomic/v1/atomic.ts';
import { complete, type Operation, type ReadConsistency } from './operation.ts';

/**
 * Operations that are sent together: reads of one consistency, or writes that form one log entry.
 */
export type Batch = {
  readonly operations: readonly Operation[];
  readonly path: ReadConsistency | 'write';
  /** Sequence numbers of an exactly-once batch. They are kept across retries. */
  readonly numbers?: WriteNumbers;
  /** When it was last sent, in `performance.now()` milliseconds. */
  sentAt: number;
};

/** Session of a batch and the first of its consecutive sequence numbers. */
export type WriteNumbers = { readonly sessionId: number; readonly firstSequence: number };

const CONSISTENCY = {
  linearizable: Consistency.CONSISTENCY_UNSPECIFIED,
  lease: Consistency.CONSISTENCY_LEASE,
  member: Consistency.CONSISTENCY_MEMBER,
  write: Consistency.CONSISTENCY_UNSPECIFIED,
} as const;

const DONE = 1;
const INT64_BYTES = 8;
const NO_BYTES = new Uint8Array(0);

/** Encodes a batch in the columnar wire format. */
export function encodeBatch(
  batch: Batch,
  wire: { number: number; lowestPending: number; now: number },
): OperationBatch {
  const { operations, path, numbers } = batch;
  const writes = path === 'write';
  const kinds = new Uint8Array(operations.length);
  const ids = new Int64Column(operations.length);
  const expected = new Int64Column(writes ? operations.length : 0);
  const values = new Int64Column(writes ? operations.length : 0);
  let deadline = wire.now;
  for (let at = 0; at < operations.length; at++) {
    const operation = operations[at];
    if (operation === undefined) break;
    const { request } = operation;
    kinds[at] = request.kind;
    ids.set(at, request.id);
    if (writes) {
      expected.set(at, request.expectedValue);
      values.set(at, request.newValue);
    }
    if (operation.deadline > deadline) deadline = operation.deadline;
  }
  return {
    number: wire.number,
    operations: NO_BYTES,
    transaction: false,
    requestId: '',
    kinds,
    ids: ids.bytes,
    expectedValues: expected.bytes,
    newValues: values.bytes,
    consistency: CONSISTENCY[path],
    firstWriteId:
      numbers === undefined
        ? undefined
        : {
            sessionId: numbers.sessionId,
            sequence: numbers.firstSequence,
            lowestPending: wire.lowestPending,
          },
    timeoutMs: Math.max(1, Math.ceil(deadline - wire.now)),
  };
}

/** Resolves every operation of the batch. Returns false if the result has the wrong length. */
export function completeBatch(batch: Batch, result: BatchResult): boolean {
  const { operations } = batch;
  const { statuses, values } = result;
  if (statuses.length !== operations.length) return false;
  if (values.length !== operations.length * INT64_BYTES) return false;
  const column = new DataView(values.buffer, values.byteOffset, values.length);
  for (let at = 0; at < operations.length; at++) {
    const operation = operations[at];
    if (operation === undefined) break;
    complete(operation, statuses[at] === DONE, column.getBigInt64(at * INT64_BYTES, true));
  }
  return true;
}

/** A column of int64 values, 8 bytes each, little-endian on every platform. */
class Int64Column {
  readonly bytes: Uint8Array;
  readonly #view: DataView | undefined;

  constructor(length: number) {
    this.bytes = length === 0 ? NO_BYTES : new Uint8Array(length * INT64_BYTES);
    if (length > 0) this.#view = new DataView(this.bytes.buffer);
  }

  set(at: number, value: bigint): void {
    this.#view?.setBigInt64(at * INT64_BYTES, value, true);
  }
}
