import type { Connection } from './connection.ts';

/** The limit is checked whenever this share of it has been received. */
const CHECK_SHARE = 1 / 32;
/** Above this share of the limit, a connection reads only when it has nothing to execute. */
const TIGHT_SHARE = 1 / 4;

const BYTES_MAX = 128 * (1 << 20);
/** With garbage, held bytes take about three times their size of resident memory. */
const MEMORY_LIMIT_SHARE = 1 / 16;

/** Returns the limit for a process with a memory limit in bytes, which is 0 if it has none. */
export function heldBytesMaxFor(memoryLimitBytes: number): number {
  return Math.min(BYTES_MAX, Math.floor(memoryLimitBytes * MEMORY_LIMIT_SHARE) || Infinity);
}

type Holder = Pick<Connection, 'heldBytes'>;

/**
 * Limits the memory that all connections hold for input, transactions and unsent replies. It adds up
 * their sizes from time to time, so that a command needs no accounting.
 */
export class MemoryLimit<Held extends Holder> {
  readonly #bytesMax: number;
  readonly #holders: () => Iterable<Held>;
  readonly #evict: (holder: Held) => void;
  #receivedBytes = 0;
  #isTight = false;

  /** Above `bytesMax`, the connections that hold the most are passed to `evict`. */
  constructor(bytesMax: number, holders: () => Iterable<Held>, evict: (holder: Held) => void) {
    this.#bytesMax = bytesMax;
    this.#holders = holders;
    this.#evict = evict;
  }

  /** Whether connections should stop reading ahead, so that none has to be evicted. */
  get isTight(): boolean {
    return this.#isTight;
  }

  received(bytes: number): void {
    this.#receivedBytes += bytes;
    if (this.#receivedBytes >= this.#bytesMax * CHECK_SHARE) this.check();
  }

  /** Also call this periodically, because a short command can have a long reply. */
  check(): void {
    this.#receivedBytes = 0;
    let total = 0;
    for (const { heldBytes } of this.#holders()) total += heldBytes;
    this.#isTight = total > this.#bytesMax * TIGHT_SHARE;
    if (total <= this.#bytesMax) return;
    for (const holder of [...this.#holders()].sort((a, b) => b.heldBytes - a.heldBytes)) {
      total -= holder.heldBytes;
      this.#evict(holder);
      if (total <= this.#bytesMax) return;
    }
  }
}
