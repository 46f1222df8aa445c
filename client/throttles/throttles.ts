import type { Operation } from '../../common/counters/operation.ts';
import type { ThrottleResult } from '../api/call-types.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import { briefly } from '../waiting/briefly.ts';
import { busyError, rejectionOf } from '../waiting/waiters.ts';
import { burstOf, type Throttle } from './bucket-estimate.ts';
import { ThrottleQueue, type Send, type WaitOptions } from './throttle-queue.ts';

/** Whether waiting can change the result. A read, a refund and a debt always fit. */
export function canWait(operation: Operation): operation is Throttle {
  if (operation.type !== 'throttle' || operation.allowDebt === true) return false;
  return operation.cost > 0n && operation.cost <= burstOf(operation);
}

/** One client's calls of `throttle` that wait, with a queue for each key that has any. */
export class Throttles {
  readonly #send: Send;
  readonly #waitingMax: number;
  readonly #queues = new Map<string, ThrottleQueue>();
  #waiting = 0;
  #closedBy: AtomicError | undefined;

  /** @param waitingMax - how many calls may wait, for all keys together. */
  constructor(waitingMax: number, send: Send) {
    this.#send = send;
    this.#waitingMax = waitingMax;
  }

  async wait(operation: Throttle, options: WaitOptions): Promise<ThrottleResult> {
    const { timeoutMs, signal } = options;
    const rejection = rejectionOf({ timeoutMs, signal }) ?? this.#closedBy;
    if (rejection !== undefined) throw rejection;
    if (this.#waiting >= this.#waitingMax) throw busyError(this.#waiting, 'tokens');
    const key = String(operation.key);
    const queue =
      this.#queues.get(key) ?? new ThrottleQueue(key, this.#send, () => this.#queues.delete(key));
    this.#queues.set(key, queue);
    this.#waiting++;
    try {
      return await queue.add(operation, options);
    } finally {
      this.#waiting--;
    }
  }

  /** Rejects all calls, and waits briefly for their refunds. Returns undefined if there are none. */
  close(): Promise<void> | undefined {
    this.#closedBy = new AtomicError('closed', 'the client was closed');
    const queues = [...this.#queues.values()];
    if (queues.length === 0) return undefined;
    for (const queue of queues) queue.rejectAll(this.#closedBy);
    return briefly(Promise.all(queues.map(({ drained }) => drained)));
  }
}
