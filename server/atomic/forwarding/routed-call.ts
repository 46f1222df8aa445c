import type { Rows } from '../../../proto/counters/rows.ts';
import { notProposed, type Failure } from '../../../proto/counters/failure.ts';
import type { Link } from '../../../proto/model/linked-list.ts';
import type { Call } from '../../../proto/counters/service.ts';
import type { WriteId } from '../../../proto/counters/write-id.ts';
import type { Reservation } from './forwarder-session.ts';
import type { LeaderService } from './transport.ts';

/** One delivery of a call to the local service or to the leader's. */
export type Attempt = {
  readonly service: LeaderService;
  /** The router's own numbers, for a write that has none. */
  readonly writeId: WriteId | undefined;
  /** Returns whether the caller is still waiting for this attempt's result. */
  readonly succeeded: () => boolean;
  readonly failed: (failure: Failure) => void;
};

/** The constant description of a call. */
export type CallRequest = {
  /**
   * - `write`: gets numbers in the forwarder session.
   * - `repeatable`: goes to the leader, and is safe to repeat as it is.
   * - `read`: tries the local service unless this member is behind, then the leader's.
   */
  readonly kind: 'write' | 'repeatable' | 'read';
  readonly operations: number;
  readonly rows?: Rows;
  /** A write that gets its numbers only after all earlier writes have completed. */
  readonly isFence?: boolean;
  readonly caller: Pick<Call<never>, 'deadline' | 'failed' | 'isPinned'>;
  readonly send: (attempt: Attempt) => void;
};

/** A call from its arrival at the router until its caller has a result. */
export class RoutedCall {
  readonly request: CallRequest;
  /** Held calls are sent in order of arrival. */
  readonly arrival: number;
  /** The call's place among the router's incomplete calls. */
  entry: Link<RoutedCall> | undefined;
  /** The attempt in flight. Undefined while the call is held. */
  attempt: Attempt | undefined;
  reservation: Reservation | undefined;
  /** Why the previous attempt failed, if there was one. */
  lastFailure: Failure | undefined;
  #hadUnknownOutcome = false;

  constructor(request: CallRequest, arrival: number) {
    this.request = request;
    this.arrival = arrival;
  }

  /** Whether the attempt in flight or an earlier one may have changed the state. */
  get mayBeApplied(): boolean {
    if (this.request.kind === 'read') return false;
    return this.#hadUnknownOutcome || this.attempt !== undefined;
  }

  endAttempt(failure: Failure): void {
    this.attempt = undefined;
    this.lastFailure = failure;
    this.#hadUnknownOutcome ||= failure.outcome === 'unknown';
  }

  /** Converts the failure of one attempt, or of the router, to that of the whole call. */
  failureFor(failure: Failure): Failure {
    if (!this.mayBeApplied || failure.outcome === 'unknown') return failure;
    const message = `the write was sent and may still be applied: ${failure.message}`;
    return { outcome: 'unknown', code: 'unknown', reason: failure.reason, message };
  }

  deadlineFailure(): Failure {
    const cause = this.lastFailure?.message ?? 'the group has no leader that is ready';
    return notProposed({
      code: 'timeout',
      reason: 'ETIMEDOUT',
      message: `the deadline has passed${this.attempt === undefined ? ` (${cause})` : ''}`,
    });
  }
}

/** Returns the callbacks with which a service completes an attempt for `caller`. */
export function replyTo<Value>(caller: Call<Value>, attempt: Attempt): Call<Value> {
  return {
    deadline: caller.deadline,
    seen: caller.seen,
    succeeded: (value, position) => {
      if (attempt.succeeded()) caller.succeeded(value, position);
    },
    failed: attempt.failed,
  };
}

/** Whether a later attempt, possibly at another leader, can succeed without the caller's help. */
export function isTransient({ outcome, code, reason }: Failure): boolean {
  if (outcome === 'unknown' || code === 'unavailable') return true;
  return reason === 'EPERM' || reason === 'EBUSY' || reason === 'ETRANSFERLEADERSHIP';
}
