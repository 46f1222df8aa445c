// The methods Lock and Unlock of atomic.v1.
import { STOPPING, type Failure } from '../../../../common/counters/failure.ts';
import {
  lockFailureOf,
  lockRequestOf,
  unlockOperations,
  type LockRequest,
  type LockResult,
} from '../../../../common/counters/locks.ts';
import type { RowOperation } from '../../../../common/counters/operation.ts';
import { DONE } from '../../../../common/counters/results.ts';
import type { CounterService } from '../../../../common/counters/service.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { LockWait } from '../../resources/lock-wait.ts';
import { ArgumentError } from './arguments.ts';
import type { MethodCall } from './call.ts';
import { DIALECT, checkedMilliseconds } from './messages.ts';
import { ttlOf } from './reservations.ts';

/** @throws ArgumentError */
export function lock(
  message: api.LockRequest,
  service: CounterService,
  call: MethodCall<api.LockResponse>,
): void {
  const { core, seen } = call;
  const ttlMs = ttlOf(message);
  const waitMs = waitMsOf(message);
  const request = lockRequestOf({ ...message, ttlMs, keepsPlace: waitMs > 0 }, DIALECT);
  const wait = new LockWait();
  // grpc-js also ends the call at its deadline, even if the caller is paused or cut off.
  call.ended().addEventListener('abort', wait.cancel);
  const unsubscribe = core.onClose(wait.stopWaiting);
  const succeeded = call.succeededWith((result: LockResult) =>
    // A retry policy continues the wait at another member.
    lockResponseOf(result, wait.isCutShort ? STOPPING : undefined),
  );
  const deadline = core.deadlineAfter(0) + waitMs;
  void wait.run(service, core.clock, { request, waitMs, deadline, seen }).then((result) => {
    unsubscribe();
    if ('outcome' in result) call.failed(result);
    else succeeded(result, result.position);
  });
}

/** Validates a request that must not wait. @throws ArgumentError */
export function lockTryOf(message: api.LockRequest): LockRequest {
  if (waitMsOf(message) === 0) return lockRequestOf({ ...message, ttlMs: ttlOf(message) }, DIALECT);
  throw new ArgumentError(
    'wait: would delay the other calls of the message; wait with Lock instead',
  );
}

/** @param denial - replaces the response if the lock is taken. */
export function lockResponseOf(
  { status, value }: LockResult,
  denial?: Failure,
): api.LockResponse | Failure {
  if (status === DONE) return { acquired: true, fence: value };
  return lockFailureOf(status) ?? denial ?? { acquired: false };
}

/** @throws ArgumentError */
export function unlockOperationsOf({ token }: api.UnlockRequest): RowOperation[] {
  return unlockOperations(token, DIALECT);
}

function waitMsOf({ wait }: api.LockRequest): number {
  const isZero = wait === undefined || (wait.seconds === 0n && wait.nanos === 0);
  return isZero ? 0 : checkedMilliseconds(wait, 'wait');
}
