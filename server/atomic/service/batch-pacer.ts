import type { Load } from '../../../proto/session/lane.ts';
import type { Clock } from '../../raft/index.ts';

/** A batch with fewer operations delays no other request, so light load has no added latency. */
const BUSY_OPERATIONS = 8;
/** This many waiting operations are worth a batch of their own. */
const FULL_OPERATIONS = 64;
/** Limits the wait for batches in flight if commits are slow, for example between regions. */
const IN_FLIGHT_WAIT_MS = 10;
/** Limits the wait for the next requests of the callers that have just received a response. */
const RETURN_WAIT_MS = 1;

/**
 * Decides when waiting requests are sent as a batch: at the end of the event loop turn, or later
 * under load, because a batch has a large fixed cost on every member (group commit).
 *
 * Requests wait for the batches in flight, and then briefly for the callers of those batches. Callers
 * that send one request after another would otherwise form groups that take turns forever. A single
 * such caller never waits.
 */
export class BatchPacer {
  readonly #clock: Clock;
  readonly #flush: () => void;
  #operationsInFlight = 0;
  /** The number of waiting requests at which all recent callers have returned. */
  #expectedRequests = 0;
  #expectedUntil = 0;
  #isScheduled = false;
  #wait: { readonly ms: number; readonly cancel: () => void } | undefined;

  /** @param flush - sends the waiting requests. Never called synchronously. */
  constructor(clock: Clock, flush: () => void) {
    this.#clock = clock;
    this.#flush = flush;
  }

  /** Call it after a request has been added, and after `finished`. */
  schedule(waiting: Load): void {
    if (this.#isScheduled || waiting.requests === 0) return;
    const ms = this.#waitMs(waiting);
    if (ms === 0) {
      this.#flushAfterInput();
    } else if (this.#wait === undefined || ms < this.#wait.ms) {
      this.#wait?.cancel();
      this.#wait = { ms, cancel: this.#clock.after(ms, this.#flushAfterInput) };
    }
  }

  started(batch: Load): void {
    this.#operationsInFlight += batch.operations;
  }

  /** Call it once for each started batch, when its callers get their responses. */
  finished(batch: Load, waiting: Load): void {
    this.#operationsInFlight -= batch.operations;
    if (batch.operations < BUSY_OPERATIONS) return;
    this.#expectedRequests = waiting.requests + batch.requests;
    this.#expectedUntil = this.#clock.now() + IN_FLIGHT_WAIT_MS;
  }

  #waitMs({ requests, operations }: Load): number {
    if (operations >= FULL_OPERATIONS) return 0;
    if (this.#operationsInFlight >= BUSY_OPERATIONS) return IN_FLIGHT_WAIT_MS;
    const expectsMore = requests < this.#expectedRequests;
    return expectsMore && this.#clock.now() < this.#expectedUntil ? RETURN_WAIT_MS : 0;
  }

  readonly #flushAfterInput = (): void => {
    this.#wait?.cancel();
    this.#wait = undefined;
    this.#isScheduled = true;
    this.#clock.afterPendingInput(() => {
      this.#isScheduled = false;
      this.#expectedRequests = 0;
      this.#flush();
    });
  };
}
