import process from 'node:process';

const MIB = 1 << 20;
/** The budget is checked whenever this share of it has been added. */
const CHECK_SHARE = 1 / 32;
const TIGHT_SHARE = 1 / 4;
const NEARLY_FULL_SHARE = 3 / 4;
/** Callers without credentials get this share, so that they cannot displace clients. */
const UNAUTHENTICATED_SHARE = 1 / 4;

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
  /** Closes the connection, which must release `heldBytes` at once. */
  evict(reason: string): void;
};

/**
 * Limits the memory that the connections of all ports hold. Above the limit, it closes those that
 * hold the most. It adds up their sizes from time to time, so that releasing memory needs no call.
 */
export class MemoryBudget {
  readonly bytesMax: number;
  readonly #holders = new Set<MemoryHolder>();
  #addedBytes = 0;
  #totalBytes = 0;
  #averageBytes = 0;

  constructor(bytesMax = budgetBytesFor(process.constrainedMemory())) {
    this.bytesMax = bytesMax;
  }

  /** Whether connections should stop reading ahead. */
  get isTight(): boolean {
    return this.#totalBytes > this.bytesMax * TIGHT_SHARE;
  }

  /** Whether a connection should start no further work, so that it does not have to be closed. */
  isOverShare({ heldBytes }: MemoryHolder): boolean {
    return this.#totalBytes > this.bytesMax * NEARLY_FULL_SHARE && heldBytes >= this.#averageBytes;
  }

  add(holder: MemoryHolder): void {
    this.#holders.add(holder);
  }

  delete(holder: MemoryHolder): void {
    this.#holders.delete(holder);
  }

  /** Reports that a holder has grown. This can evict any holder, including that one. */
  grew(bytes: number): void {
    this.#addedBytes += bytes;
    if (this.#addedBytes >= this.bytesMax * CHECK_SHARE) this.check();
  }

  /** Enforces the limits. Also call it periodically, so that released memory is noticed. */
  check(): void {
    this.#addedBytes = 0;
    const holding = [...this.#holders].filter(({ heldBytes }) => heldBytes > 0);
    const unauthenticated = holding.filter(({ isAuthenticated }) => !isAuthenticated);
    trim(unauthenticated, this.bytesMax * UNAUTHENTICATED_SHARE, 'callers without credentials');
    this.#totalBytes = trim(holding, this.bytesMax, 'callers');
    this.#averageBytes = this.#totalBytes / Math.max(1, holding.length);
  }
}

/** A holder whose owner reports each change. It must be closed. */
export class Account implements MemoryHolder {
  heldBytes = 0;
  readonly isAuthenticated: boolean;
  readonly #budget: MemoryBudget;
  readonly #onEvicted: (reason: string) => void;
  #isClosed = false;

  constructor(budget: MemoryBudget, isAuthenticated: boolean, onEvicted: (reason: string) => void) {
    this.#budget = budget;
    this.isAuthenticated = isAuthenticated;
    this.#onEvicted = onEvicted;
    budget.add(this);
  }

  get isOverShare(): boolean {
    return this.#budget.isOverShare(this);
  }

  /** `bytes` is negative when memory is released. Growth can close the connection. */
  change(bytes: number): void {
    if (this.#isClosed) return;
    this.heldBytes += bytes;
    if (bytes > 0) this.#budget.grew(bytes);
  }

  evict(reason: string): void {
    this.close();
    this.#onEvicted(reason);
  }

  close(): void {
    this.#isClosed = true;
    this.heldBytes = 0;
    this.#budget.delete(this);
  }
}

/** Evicts the largest holders until the others fit, and returns the bytes that those hold. */
function trim(holders: MemoryHolder[], bytesMax: number, subject: string): number {
  let totalBytes = holders.reduce((sum, { heldBytes }) => sum + heldBytes, 0);
  if (totalBytes <= bytesMax) return totalBytes;
  const reason =
    `${subject} hold more than ${bytesMax} bytes of requests and unread responses, and this ` +
    'connection had the most; read the responses, or send fewer requests at a time';
  for (const holder of holders.sort((a, b) => b.heldBytes - a.heldBytes)) {
    totalBytes -= holder.heldBytes;
    holder.evict(reason);
    if (totalBytes <= bytesMax) break;
  }
  return totalBytes;
}
