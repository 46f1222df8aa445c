import { isFailure, type Failure } from '../../../common/counters/failure.ts';
import { WAIT_CANCELLED, type LockResult } from '../../../common/counters/locks.ts';
import { layoutOf, type RowType } from '../../../common/counters/operations/table.ts';
import {
  isApplied,
  MEMORY_FULL,
  NOT_APPLIED,
  NOT_RECORDED,
  RANGE_EXHAUSTED,
} from '../../../common/counters/results.ts';
import type { ErrorKind } from './error-kind.ts';

/**
 * What a caller got. `denied` is the answer of a rate, a bound, a reservation's maximum or a taken
 * lock. A condition that does not hold, such as that of SET NX, is `ok`.
 */
export type CallOutcome = 'ok' | 'denied' | ErrorKind;

export function outcomeOfStatus(status: number | undefined, type: RowType): CallOutcome {
  if (isApplied(status) || status === NOT_RECORDED) return 'ok';
  if (status === NOT_APPLIED) return layoutOf(type).isLimited ? 'denied' : 'ok';
  if (status === MEMORY_FULL) return 'memory_full';
  return status === RANGE_EXHAUSTED ? 'sequence_stopped' : 'invalid';
}

export function outcomeOfFailure({ code, reason, cause }: Failure): ErrorKind {
  if (reason === 'EBUSY' || reason === 'TOO_MANY_WAITERS') return 'overload';
  if (reason === 'RANGE_EXHAUSTED') return 'sequence_stopped';
  if (cause === 'requestTableFull' || cause === 'memoryFull') return 'memory_full';
  if (reason === 'UPGRADE_PENDING') return 'unsupported';
  if (code === 'denied') return 'permission';
  return code === 'invalid' || code === 'outOfRange' ? 'invalid' : 'unavailable';
}

/** Returns the field that a failure blames, or its reason. The rest of its message may quote a value. */
export function causeOfFailure({ reason, message }: Failure): string {
  const field = reason === 'EINVAL' ? /^[\w.[\]]{1,64}(?=:)/.exec(message)?.[0] : undefined;
  return field === undefined ? reason : `argument ${field}`;
}

/** A caller that stops waiting has found the lock taken, which is no error. */
export function outcomeOfLock(result: LockResult | Failure): CallOutcome {
  if (!isFailure(result)) return outcomeOfStatus(result.status, 'lock');
  return result.reason === WAIT_CANCELLED.reason ? 'denied' : outcomeOfFailure(result);
}
