import { COMPARE_EXCHANGE, EXCHANGE, GET } from '../../proto/model/operation-kind.ts';
import { AtomicError } from '../errors/atomic-error.ts';

/**
 * How a read is confirmed.
 * - `linearizable`: the leader confirms its leadership with a quorum.
 * - `lease`: the leader relies on its lease, if the servers allow that.
 * - `member`: any member serves the read after a quorum has confirmed it, which offloads the
 *   leader.
 */
export type ReadConsistency = 'linearizable' | 'lease' | 'member';

/** The result of a compare-exchange. */
export type CompareExchangeResult = {
  /** Whether the new value was stored. */
  readonly exchanged: boolean;
  /** The value before the call. */
  readonly oldValue: bigint;
};

/** Arguments of a call and the functions that settle its promise. */
export type Request = {
  readonly id: bigint;
  readonly expectedValue: bigint;
  readonly newValue: bigint;
  readonly reject: (error: AtomicError) => void;
} & (
  | { readonly kind: typeof GET | typeof EXCHANGE; readonly resolve: (value: bigint) => void }
  | {
      readonly kind: typeof COMPARE_EXCHANGE;
      readonly resolve: (result: CompareExchangeResult) => void;
    }
);

/**
 * A call in progress. It is a class because constructing one is faster than copying the request.
 */
export class Operation {
  readonly request: Request;
  /** Deadline of the call in `performance.now()` milliseconds. */
  readonly deadline: number;
  /** Used only for reads. */
  readonly consistency: ReadConsistency;
  /** Runs once when the call is settled. */
  onSettled: (() => void) | undefined;
  /** Failed attempts so far. */
  failures = 0;
  /** Whether the promise is settled. Later responses are ignored. */
  settled = false;
  /** Whether the operation has been sent and awaits a response. */
  sent = false;
  /** An earlier attempt may have taken effect (numbered writes only). */
  maybeDone = false;

  constructor(request: Request, deadline: number, consistency: ReadConsistency) {
    this.request = request;
    this.deadline = deadline;
    this.consistency = consistency;
  }
}

const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;

/** Resolves the caller's promise. `exchanged` is used only for a compare-exchange. */
export function complete(operation: Operation, exchanged: boolean, oldValue: bigint): void {
  if (operation.settled) return;
  operation.settled = true;
  operation.onSettled?.();
  const { request } = operation;
  switch (request.kind) {
    case GET:
    case EXCHANGE:
      request.resolve(oldValue);
      return;
    case COMPARE_EXCHANGE:
      request.resolve({ exchanged, oldValue });
      return;
  }
}

/** Rejects the caller's promise, unless it is already settled. */
export function fail(operation: Operation, error: AtomicError): void {
  if (operation.settled) return;
  operation.settled = true;
  operation.onSettled?.();
  operation.request.reject(error);
}

/** Returns the outcome to report if `operation` is abandoned now. */
export function outcomeNow(operation: Operation): 'notProposed' | 'unknown' {
  if (operation.request.kind === GET) return 'notProposed';
  return operation.sent || operation.maybeDone ? 'unknown' : 'notProposed';
}

/** @throws AtomicError `invalidArgument` unless `value` is a bigint within int64. */
export function checkInt64(name: string, value: bigint): void {
  if (typeof value !== 'bigint') {
    throw new AtomicError('invalidArgument', `${name}: expected a bigint, got ${typeof value}`);
  }
  if (value < INT64_MIN || value > INT64_MAX) {
    throw new AtomicError('invalidArgument', `${name}: ${value} is outside int64`);
  }
}
