import { isFailure } from '../../../common/counters/failure.ts';
import { NOT_APPLIED, RANGE_EXHAUSTED } from '../../../common/counters/results.ts';
import type { CounterService, LockCall } from '../../../common/counters/service.ts';
import { acquireLock, type Acquisition } from '../../../common/session/acquire-lock.ts';
import type { Clock } from '../../raft/index.ts';

/** The time for the last attempt of a wait that ends early. It is within the time that a shutdown allows. */
const LAST_ATTEMPT_MS = 2_000;

type Terms = Pick<LockCall, 'request' | 'deadline' | 'seen' | 'arrival'> & {
  readonly waitMs: number;
};

/** The wait of one Redis command or unary gRPC call for a lock. */
export class LockWait {
  /** Whether `stopWaiting` was called. */
  isCutShort = false;
  #isCancelled = false;
  #attempt = new AbortController();

  /** It never rejects. A caller that has waited for a fencing number in vain gets NOT_APPLIED. */
  async run(
    service: Pick<CounterService, 'lock'>,
    clock: Clock,
    terms: Terms,
  ): Promise<Acquisition> {
    const { waitMs, arrival = {}, ...rest } = terms;
    const call = { ...rest, waitsUntil: clock.now() + waitMs, arrival, isPinned: true };
    let result = await acquireLock(service, { ...call, signal: this.#attempt.signal });
    if (isFailure(result) && this.isCutShort && !this.#isCancelled) {
      // A grant may have been in flight, and only another call can tell.
      const { signal } = (this.#attempt = new AbortController());
      const deadline = clock.now() + LAST_ATTEMPT_MS;
      const last = await acquireLock(service, { ...call, waitsUntil: 0, deadline, signal });
      result = isFailure(last) ? { ...last, outcome: 'unknown' } : last;
    }
    if (isFailure(result) || result.status !== RANGE_EXHAUSTED) return result;
    return rest.request.keepsPlace === true ? { ...result, status: NOT_APPLIED } : result;
  }

  /** Ends the wait as if its time were up, so that it delays neither a shutdown nor other commands. */
  readonly stopWaiting = (): void => {
    if (this.isCutShort) return;
    this.isCutShort = true;
    this.#attempt.abort();
  };

  /** Fails the wait, because its caller is gone. */
  readonly cancel = (): void => {
    this.#isCancelled = true;
    this.#attempt.abort();
  };
}
