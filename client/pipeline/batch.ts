import type { Operation } from '../../proto/counters/operation.ts';
import { encodeRows } from '../../proto/counters/row-writer.ts';
import { FIELD_BYTES } from '../../proto/counters/rows.ts';
import type { BatchResult, OperationBatch } from '../../proto/gen/atomic/v1/atomic.ts';
import { Consistency } from '../../proto/gen/atomic/v1/atomic.ts';
import type { Call, Path } from './call.ts';

/** Session of a batch and the first of its consecutive sequence numbers. */
export type WriteNumbers = { readonly sessionId: number; readonly firstSequence: number };

const CONSISTENCY = {
  linearizable: Consistency.CONSISTENCY_UNSPECIFIED,
  lease: Consistency.CONSISTENCY_LEASE,
  member: Consistency.CONSISTENCY_MEMBER,
  write: Consistency.CONSISTENCY_UNSPECIFIED,
} as const;

/** Calls that are sent together: reads of one consistency, or writes that go into one log entry. */
export class Batch {
  readonly first: Call;
  readonly calls: Call[] = [];
  readonly operations: Operation[] = [];
  /** Sequence numbers of an exactly-once batch. They are kept across retries. */
  numbers: WriteNumbers | undefined;
  /** When it was last sent, in `performance.now()` milliseconds. */
  sentAt = 0;

  constructor(first: Call) {
    this.first = first;
    this.add(first);
  }

  get path(): Path {
    return this.first.request.path;
  }

  /** Whether the servers recognize a second copy of this batch of writes. */
  get isDeduplicated(): boolean {
    return this.numbers !== undefined || this.first.request.requestId !== '';
  }

  /** Whether any caller still waits for the batch. */
  get isAwaited(): boolean {
    return this.calls.some(({ settled }) => !settled);
  }

  add(call: Call): void {
    this.calls.push(call);
    for (const operation of call.request.operations) this.operations.push(operation);
  }

  encode(wire: { number: number; lowestPending: number; now: number }): OperationBatch {
    const { numbers } = this;
    let deadline = wire.now;
    for (const call of this.calls) deadline = Math.max(deadline, call.deadline);
    return {
      number: wire.number,
      operations: encodeRows(this.operations).bytes,
      transaction: this.first.request.transaction,
      requestId: this.first.request.requestId,
      consistency: CONSISTENCY[this.path],
      firstWriteId: numbers && {
        sessionId: numbers.sessionId,
        sequence: numbers.firstSequence,
        lowestPending: wire.lowestPending,
      },
      timeoutMs: Math.max(1, Math.ceil(deadline - wire.now)),
    };
  }

  /** Settles every call. Returns false if the result has the wrong length. */
  complete(result: BatchResult): boolean {
    const { statuses, values, ttls } = result;
    const count = this.operations.length;
    if (statuses.length !== count || values.length !== count * FIELD_BYTES) return false;
    if (ttls.length !== values.length) return false;
    let at = 0;
    for (const call of this.calls) {
      call.complete(result, at);
      at += call.request.operations.length;
    }
    return true;
  }
}

/** Groups consecutive calls into batches, in order. */
export function batchesOf(calls: readonly Call[], operationsMax: number): Batch[] {
  const batches: Batch[] = [];
  let batch: Batch | undefined;
  for (const call of calls) {
    if (batch !== undefined && mayJoin(batch, call, operationsMax)) {
      batch.add(call);
    } else {
      batch = new Batch(call);
      batches.push(batch);
    }
  }
  return batches;
}

function mayJoin(batch: Batch, call: Call, operationsMax: number): boolean {
  const { first } = batch;
  if (first.isAlone || call.isAlone || call.request.path !== batch.path) return false;
  return batch.operations.length < operationsMax;
}
