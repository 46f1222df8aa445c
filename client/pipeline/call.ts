import type { Operation } from '../../proto/counters/operation.ts';
import { MEMORY_FULL, OVERFLOW, type ResultColumns } from '../../proto/counters/results.ts';
import type { ReadConsistency } from '../api/call-types.ts';
import { AtomicError, type Outcome } from '../errors/atomic-error.ts';

/** Reads of one consistency, or writes. Only calls of one path share a batch. */
export type Path = ReadConsistency | 'write';

/** The validated arguments of a call and the functions that settle its promise. */
export type Request = {
  /** One operation, unless the call is a transaction. */
  readonly operations: readonly Operation[];
  readonly path: Path;
  readonly transaction: boolean;
  /** Empty if there is none. */
  readonly requestId: string;
  /** Receives the results of the batch, and the position of the call's first operation in them. */
  readonly resolve: (results: ResultColumns, at: number) => void;
  readonly reject: (error: AtomicError) => void;
};

/** Upper bound for an encoded operation without its name, if it is alone in a batch. */
const OPERATION_BYTES_MAX = 96;
/** A UTF-16 code unit takes at most this many bytes in UTF-8. */
const BYTES_PER_CODE_UNIT_MAX = 3;

let callsStarted = 0;

/** A call in progress. */
export class Call {
  readonly request: Request;
  /** Deadline of the call in `performance.now()` milliseconds. */
  readonly deadline: number;
  /** Increases in the order in which calls were made. */
  readonly serial = callsStarted++;
  /** Upper bound of the encoded size. */
  readonly bytes: number;
  /** Runs once when the call is settled. */
  onSettled: (() => void) | undefined;
  /** Failed attempts so far. */
  failures = 0;
  /** Whether the promise is settled. Later responses are ignored. */
  settled = false;
  /** Whether the call has been sent and awaits a response. */
  sent = false;
  /** Whether an earlier attempt may have taken effect. Only for writes that are safe to resend. */
  maybeDone = false;

  constructor(request: Request, deadline: number) {
    this.request = request;
    this.deadline = deadline;
    let codeUnits = request.requestId.length;
    for (const { key } of request.operations) if (typeof key === 'string') codeUnits += key.length;
    this.bytes =
      request.operations.length * OPERATION_BYTES_MAX + codeUnits * BYTES_PER_CODE_UNIT_MAX;
  }

  /** Whether the call needs a batch of its own, because these fields apply to a whole batch. */
  get isAlone(): boolean {
    return this.request.transaction || this.request.requestId !== '';
  }

  /** The outcome to report if the call is abandoned now. */
  get outcome(): Outcome {
    const isInDoubt = this.request.path === 'write' && (this.sent || this.maybeDone);
    return isInDoubt ? 'unknown' : 'notProposed';
  }

  /** Settles the promise with the results from position `at`, unless it is already settled. */
  complete(results: ResultColumns, at: number): void {
    if (!this.#settle()) return;
    const { request } = this;
    for (let index = 0; index < request.operations.length; index++) {
      const status = results.statuses[at + index];
      if (status === OVERFLOW || status === MEMORY_FULL) {
        request.reject(operationError(status, request, index));
        return;
      }
    }
    request.resolve(results, at);
  }

  /** Rejects the promise, unless it is already settled. */
  fail(error: AtomicError): void {
    if (this.#settle()) this.request.reject(error);
  }

  #settle(): boolean {
    if (this.settled) return false;
    this.settled = true;
    this.onSettled?.();
    return true;
  }
}

function operationError(
  status: typeof OVERFLOW | typeof MEMORY_FULL,
  { operations, transaction }: Request,
  index: number,
): AtomicError {
  const where = transaction ? `operations[${index}]: ` : '';
  const key = JSON.stringify(String(operations[index]?.key));
  if (status === OVERFLOW) {
    const cause = `delta: the new value of ${key} would be outside int64`;
    return new AtomicError(
      'overflow',
      `${where}${cause}; use a smaller delta or reset the counter`,
    );
  }
  const cause = `the new key ${key} does not fit in the group's memory budget`;
  const remedy = 'delete keys, give keys a TTL, or raise the budget';
  return new AtomicError('memoryFull', `${where}${cause}; ${remedy}`);
}
