import type { Clock } from '../../raft/index.ts';
import { LinkedList, type Link } from '../../../common/scheduling/linked-list.ts';
import { nextTickAt } from '../../../common/scheduling/next-tick.ts';

/**
 * A passed deadline is detected within one and a half of these. It is a multiple of the senders' tick,
 * so that both share a timer.
 */
const SWEEP_INTERVAL_MS = 20;

/** An item with a deadline, in milliseconds on the service's clock. */
export type Waiting = { readonly deadline: number; readonly expire: () => void };

/**
 * Expires items at their deadlines using one shared timer, which runs only while there are items.
 */
export class DeadlineSweep {
  readonly #clock: Clock;
  readonly #waiting = new LinkedList<Waiting>();
  #cancel: (() => void) | undefined;
  #closed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `expire` once when the deadline passes, unless the item is removed first. */
  add(waiting: Waiting): Link<Waiting> {
    if (this.#cancel === undefined) this.#arm();
    return this.#waiting.add(waiting);
  }

  remove(link: Link<Waiting>): void {
    this.#waiting.remove(link);
    if (this.#closed) this.closeWhenIdle();
  }

  /** Stops the timer as soon as no items remain. */
  closeWhenIdle(): void {
    this.#closed = true;
    if (!this.#waiting.isEmpty) return;
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #arm(): void {
    const now = this.#clock.now();
    this.#cancel = this.#clock.after(nextTickAt(now, SWEEP_INTERVAL_MS) - now, () => {
      this.#cancel = undefined;
      this.#sweep();
      if (!this.#waiting.isEmpty) this.#arm();
    });
  }

  #sweep(): void {
    const now = this.#clock.now();
    for (const link of this.#waiting.links(({ deadline }) => deadline <= now)) {
      if (this.#waiting.remove(link)) link.item.expire();
    }
  }
}
