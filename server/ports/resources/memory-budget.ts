import process from 'node:process';

const MIB = 1 << 20;
/** The budget is checked whenever this share of it has been added. */
const CHECK_SHARE = 1 / 32;
const TIGHT_SHARE = 1 / 4;
const NEARLY_FULL_SHARE = 3 / 4;
/** The rest is for responses, which cannot be rejected. */
const REQUESTS_SHARE = 15 / 16;
/** What stalled connections may keep once the budget is nearly full. */
const STALLED_SHARE = 1 / 4;
/** Callers without credentials get this share, so that they cannot displace clients. */
const UNAUTHENTICATED_SHARE = 1 / 4;

/** A connection is stalled once the server has waited this long for it to send or to read. */
export const STALLED_AFTER_MS = 1_000;

/** The smallest budget holds the largest client message and its response. */
const BUDGET_BYTES = { min: 16 * MIB, max: 64 * MIB };
/** With garbage, held bytes take about three times their size of resident memory. */
const MEMORY_LIMIT_SHARE = 1 / 16;

/** Returns the budget in bytes for a process with a memory limit, which is 0 if it has none. */
export function budgetBytesFor(memoryLimitBytes: number): number {
  const share = Math.floor(memoryLimitBytes * MEMORY_LIMIT_SHARE) || Infinity;
  return Math.min(Math.max(share, BUDGET_BYTES.min), BUDGET_BYTES.max);
}

/** A connection whose memory counts against a budget. */
export type MemoryHolder = {
  /** An estimate of the memory of its requests, after decompression, and of its unsent responses. */
  readonly heldBytes: number;
  readonly isAuthenticated: boolean;
  /** See `STALLED_AFTER_MS`. */
  readonly isStalled: boolean;
  /** Closes the connection, which must release `heldBytes` at once. */
  evict(reason: string): void;
};

/**
 * Limits the memory that the connections of all ports hold. When it is nearly full, it closes stalled
 * connections, and the ports delay or reject new work. Above the limit, it closes those that hold the
 * most. It adds up their sizes from time to time, so that a command needs no accounting.
 */
export class MemoryBudget {
  readonly bytesMax: number;
  /** The memory of cancelled calls that are still being executed. No eviction can release it. */
  abandonedBytes = 0;
  /** The calls that the ports have rejected because the budget had no room. */
  rejectedCalls = 0;
  readonly #holders = new Set<MemoryHolder>();
  #changedBytes = 0;
  #totalBytes = 0;

  constructor(bytesMax = budgetBytesFor(process.constrainedMemory())) {
    this.bytesMax = bytesMax;
  }

  /** The total at the latest check. */
  get usedBytes(): number {
    return this.#totalBytes;
  }

  /** Whether connections should stop reading ahead. */
  get isTight(): boolean {
    return this.#totalBytes > this.bytesMax * TIGHT_SHARE;
  }

  /** Whether connections that hold memory should start no further work. */
  get isNearlyFull(): boolean {
    return this.#totalBytes > this.bytesMax * NEARLY_FULL_SHARE;
  }

  /** Whether cancelled calls alone fill the budget, so that no call should start. */
  get isExhausted(): boolean {
    return this.abandonedBytes > this.bytesMax * NEARLY_FULL_SHARE;
  }

  /** Returns whether a request of this size fits, after closing stalled connections if necessary. */
  makeRoom(bytes: number): boolean {
    const roomBytes = this.bytesMax * REQUESTS_SHARE - bytes;
    if (this.#totalBytes + this.#changedBytes > roomBytes) this.check(bytes);
    return this.#totalBytes <= roomBytes;
  }

  add(holder: MemoryHolder): void {
    this.#holders.add(holder);
  }

  delete(holder: MemoryHolder): void {
    this.#holders.delete(holder);
  }

  /** Reports that a holder has grown or shrunk. This can evict any holder, including that one. */
  changed(bytes: number): void {
    if (bytes > 0 || this.isNearlyFull) this.#changedBytes += Math.abs(bytes);
    if (this.#changedBytes >= this.bytesMax * CHECK_SHARE) this.check();
  }

  /** Enforces the limits as if `plannedBytes` were added. Also call it periodically. */
  check(plannedBytes = 0): void {
    const { bytesMax, abandonedBytes } = this;
    this.#changedBytes = 0;
    const holding = [...this.#holders].filter(({ heldBytes }) => heldBytes > 0);
    const unauthenticated = holding.filter(({ isAuthenticated }) => !isAuthenticated);
    trim(unauthenticated, bytesMax * UNAUTHENTICATED_SHARE, 'callers without credentials');
    if (abandonedBytes + bytesOf(holding) + plannedBytes > bytesMax * NEARLY_FULL_SHARE) {
      const stalled = holding.filter(({ isStalled }) => isStalled);
      trim(stalled, bytesMax * STALLED_SHARE, 'callers that have stopped reading or sending');
    }
    trim(holding, bytesMax, 'callers');
    this.#totalBytes = abandonedBytes + bytesOf(holding);
  }
}

/** A holder whose owner reports each change. It must be closed. */
export class Account implements MemoryHolder {
  heldBytes = 0;
  isStalled = false;
  readonly isAuthenticated: boolean;
  readonly budget: MemoryBudget;
  readonly #onEvicted: (reason: string) => void;
  #isClosed = false;

  constructor(budget: MemoryBudget, isAuthenticated: boolean, onEvicted: (reason: string) => void) {
    this.budget = budget;
    this.isAuthenticated = isAuthenticated;
    this.#onEvicted = onEvicted;
    budget.add(this);
  }

  /** `bytes` is negative when memory is released. This can close the connection. */
  change(bytes: number): void {
    if (this.#isClosed) return;
    this.heldBytes += bytes;
    this.budget.changed(bytes);
  }

  evict(reason: string): void {
    this.close();
    this.#onEvicted(reason);
  }

  close(): void {
    this.#isClosed = true;
    this.heldBytes = 0;
    this.budget.delete(this);
  }
}

function bytesOf(holders: readonly MemoryHolder[]): number {
  return holders.reduce((sum, { heldBytes }) => sum + heldBytes, 0);
}

/** Evicts the largest holders until the others fit. */
function trim(holders: MemoryHolder[], bytesMax: number, subject: string): void {
  let totalBytes = bytesOf(holders);
  if (totalBytes <= bytesMax) return;
  const reason =
    `${subject} hold more than ${bytesMax} bytes of requests and unread responses, and this ` +
    'connection had the most; read the responses, or send fewer requests at a time';
  for (const holder of holders.sort((a, b) => b.heldBytes - a.heldBytes)) {
    totalBytes -= holder.heldBytes;
    holder.evict(reason);
    if (totalBytes <= bytesMax) break;
  }
}
