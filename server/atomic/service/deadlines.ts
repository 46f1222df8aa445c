import type { Clock } from '../../raft/index.ts';
import { LinkedList, type Link } from '../../../proto/model/linked-list.ts';

/** Maximum delay before a passed deadline is detected. */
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
    this.#cancel = this.#clock.after(SWEEP_INTERVAL_MS, () => {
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
