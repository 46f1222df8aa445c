import type { MonotonicMs } from '../../../common/model/ids.ts';
import type { Clock } from '../../../server/raft/clock/clock.ts';
import type { AddressedMessage } from '../../../server/raft/transport/transport.ts';
import { letterOf } from './core-cluster.ts';
import type { NodeGroup } from './node-group.ts';

/**
 * Simulates event loop stalls for one node. Time passes during a stall, but timers fire and
 * messages arrive only on `resume`, timers first, as in Node.js.
 */
export class StallingProcess implements Clock {
  readonly #group: NodeGroup;
  #dueTimers: (() => void)[] = [];
  #unread: AddressedMessage[] = [];
  #stalled = false;

  constructor(group: NodeGroup, letter: string) {
    this.#group = group;
    const { deliver } = group.network;
    group.network.deliver = (addressed) => {
      if (!this.#stalled || letterOf(addressed.message.to) !== letter) return deliver(addressed);
      this.#unread.push(addressed);
      return false;
    };
  }

  now(): MonotonicMs {
    return this.#group.clock.now();
  }

  after(delayMs: number, callback: () => void): () => void {
    return this.#group.clock.after(delayMs, () => {
      if (this.#stalled) this.#dueTimers.push(callback);
      else callback();
    });
  }

  afterPendingInput(callback: () => void): void {
    this.#group.clock.afterPendingInput(callback);
  }

  stall(): void {
    this.#stalled = true;
  }

  resume(): void {
    this.#stalled = false;
    for (const callback of this.#dueTimers.splice(0)) callback();
    this.#group.network.transport().send(this.#unread.splice(0));
  }
}
