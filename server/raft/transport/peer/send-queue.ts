import type { MonotonicMs } from '../../../../common/model/ids.ts';
import { wireBytes } from '../codec/frame-encoder.ts';
import type { AddressedMessage } from '../transport.ts';
import type { TransportLimits } from './transport-limits.ts';

type QueueLimits = Pick<
  TransportLimits,
  'frameBytesMax' | 'bufferedBytesMax' | 'bufferedUrgentMax'
>;

type Item = {
  readonly message: AddressedMessage;
  readonly bytes: number;
  readonly queuedAt: MonotonicMs;
};

/**
 * The messages waiting to be sent to one server. They keep their order while they fit in one frame.
 * Otherwise other messages overtake appends, so that heartbeats and votes do not wait behind
 * megabytes of entries. Raft tolerates reordering.
 */
export class SendQueue {
  readonly #limits: QueueLimits;
  #items: Item[] = [];
  #bytes = 0;
  #urgentCount = 0;

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  /** Queues a message. Drops an append and returns false if the queue is full. */
  push(message: AddressedMessage, now: MonotonicMs): boolean {
    const bytes = wireBytes(message.message);
    const urgent = isUrgent(message);
    if (!urgent && this.#bytes + bytes > this.#limits.bufferedBytesMax) return false;
    if (urgent && this.#urgentCount >= this.#limits.bufferedUrgentMax) this.#dropOldestUrgent();
    this.#items.push({ message, bytes, queuedAt: now });
    this.#bytes += bytes;
    if (urgent) this.#urgentCount++;
    return true;
  }

  /** Removes and returns the messages for one frame: at least one, unless the queue is empty. */
  takeFrame(): AddressedMessage[] {
    const { frameBytesMax } = this.#limits;
    const items = this.#items;
    if (this.#bytes <= frameBytesMax) {
      this.#replace([]);
      return items.map(({ message }) => message);
    }
    const taken = items.filter(({ message }) => isUrgent(message));
    const left: Item[] = [];
    let bytes = taken.reduce((sum, item) => sum + item.bytes, 0);
    for (const item of items) {
      if (isUrgent(item.message)) continue;
      if (left.length === 0 && (taken.length === 0 || bytes + item.bytes <= frameBytesMax)) {
        taken.push(item);
        bytes += item.bytes;
      } else {
        left.push(item);
      }
    }
    this.#replace(left);
    return taken.map(({ message }) => message);
  }

  /** Drops all appends, and other messages that were queued before `since`. */
  dropStale(since: MonotonicMs): void {
    this.#replace(
      this.#items.filter(({ message, queuedAt }) => isUrgent(message) && queuedAt >= since),
    );
  }

  #dropOldestUrgent(): void {
    const oldest = this.#items.findIndex(({ message }) => isUrgent(message));
    this.#replace(this.#items.toSpliced(oldest, 1));
  }

  #replace(items: Item[]): void {
    this.#items = items;
    this.#bytes = 0;
    this.#urgentCount = 0;
    for (const { message, bytes } of items) {
      this.#bytes += bytes;
      if (isUrgent(message)) this.#urgentCount++;
    }
  }
}

/** Every message except an append is small and urgent. */
function isUrgent({ message }: AddressedMessage): boolean {
  return message.type !== 'appendRequest';
}
