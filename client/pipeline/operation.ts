import { COMPARE_EXCHANGE, EXCHANGE, GET } from '../../proto/model/operation-kind.ts';
import { AtomicError } from '../errors/atomic-error.ts';

/**
 * How a read is confirmed: by a quorum; by the leader's lease, where servers allow it; or by a quorum at any
 * member, which takes the work of answering off the leader.
 */
export type ReadConsistency = 'linearizable' | 'lease' | 'member';

/** The result of a compare-exchange. */
export type CompareExchangeResult = {
  /** Whether the new value was stored. */
  readonly exchanged: boolean;
  /** The value before the call. */
  readonly oldValue: bigint;
};

/** What a caller asks for, and the promise it was given. */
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

/** One call on its way, and how far it got. Every call makes one: a class is made sooner than a copy. */
export class Operation {
  readonly request: Request;
  /** When the caller stops waiting, in `performance.now()` milliseconds. */
  readonly deadline: number;
  /** Of a read. */
  readonly consistency: ReadConsistency;
  /** Runs once when the call is settled. */
  onSettled: (() => void) | undefined;
  /** Failed attempts so far. */
  failures = 0;
  /** Answered or given up: whatever still comes for it is ignored. */
  settled = false;
  /** Sent and not yet answered. */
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

/** Answers the caller. `exchanged` matters to a compare-exchange alone. */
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

/** Gives the caller an error. */
export function fail(operation: Operation, error: AtomicError): void {
  if (operation.settled) return;
  operation.settled = true;
  operation.onSettled?.();
  operation.request.reject(error);
}

/** What is known if the caller stops waiting for `operation` now. */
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
    throw new AtomicError('invalidArgument', `${name}: ${String(value)} is outside int64`);
  }
}
