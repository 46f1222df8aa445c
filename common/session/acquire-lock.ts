import type { Failure } from '../counters/failure.ts';
import type { LockResult } from '../counters/locks.ts';
import { STILL_WAITING } from '../counters/results.ts';
import type { CounterService, LockCall } from '../counters/service.ts';
import type { CommitPosition } from '../model/commit-position.ts';

/** The result of a wait, or its failure. A call that has failed can be repeated with the same token. */
export type Acquisition =
  | (LockResult & { readonly position: CommitPosition | undefined })
  | Failure;

/**
 * Waits for a lock with one call after another, each of which the leader holds until it grants the lock
 * or `WAIT_KEEPALIVE_MS` have passed. A grant's TTL starts after the last call does. It never rejects.
 */
export async function acquireLock(
  service: Pick<CounterService, 'lock'>,
  call: Omit<LockCall, 'succeeded' | 'failed'>,
): Promise<Acquisition> {
  for (;;) {
    const acquisition = await new Promise<Acquisition>((resolve) => {
      const succeeded: LockCall['succeeded'] = ({ status, value }, position) => {
        resolve({ status, value, position });
      };
      service.lock({ ...call, succeeded, failed: resolve });
    });
    if ('outcome' in acquisition || acquisition.status !== STILL_WAITING) return acquisition;
  }
}
