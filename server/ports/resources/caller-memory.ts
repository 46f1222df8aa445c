import process from 'node:process';
import { memoryPlan } from '../../../common/model/memory-plan.ts';
import { SharedCapacity } from '../../../common/scheduling/fair-share.ts';
import { ConnectionMemory } from './connections.ts';

/** The holders are checked whenever this share of the limit has been added. */
const CHECK_SHARE = 1 / 32;
const TIGHT_SHARE = 1 / 4;
const NEARLY_FULL_SHARE = 3 / 4;
/** The rest is for responses, which cannot be rejected. */
const REQUESTS_SHARE = 15 / 16;
/** What stalled connections may keep once the memory is nearly full. */
const STALLED_SHARE = 1 / 4;
/** Callers without credentials get this share, so that they cannot displace clients. */
const UNAUTHENTICATED_SHARE = 1 / 4;

/** Stands for the callers that work in no keyspace, which share like one. It is not a valid name. */
export const NO_KEYSPACE = '';

/** A connection is stalled once the server has waited this long for it to send or to read. */
export const STALLED_AFTER_MS = 1_000;

/** A connection whose memory counts towards `CallerMemory`. */
export type MemoryHolder = {
  /** An estimate of the memory of its requests, after decompression, and of its unsent responses. */
  readonly heldBytes: number;
  readonly isAuthenticated: boolean;
  /** Or `NO_KEYSPACE`. */
  readonly keyspace: string;
  /** See `STALLED_AFTER_MS`. */
  readonly isStalled: boolean;
  /** Closes the connection, which must release `heldBytes` at once. */
  evict(reason: string): void;
};

/**
 * Limits the memory that the connections of all ports hold. When it is nearly full, it closes stalled
 * connections, and the ports delay or reject new work of the keyspaces that hold more than their share
 * (`fitsShare`). Above the limit, it closes the largest connections of the keyspace that holds the
 * most. It adds up their sizes from time to time, so that a command needs no accounting.
 */
export class CallerMemory {
  readonly bytesMax: number;
  /** The connections' own buffers and state, which come on top of `bytesMax`. */
  readonly connections = new ConnectionMemory();
  /** The memory of cancelled calls that are still being executed. No eviction can release it. */
  readonly abandoned = new SharedCapacity();
  /** The calls that the ports have rejected because too little memory was left. */
  rejectedCalls = 0;
  readonly #holders = new Set<MemoryHolder>();
  #changedBytes = 0;
  /** The bytes at the latest check, including the abandoned ones. */
  #used = new SharedCapacity();

  constructor(bytesMax = memoryPlan(process.constrainedMemory()).callers) {
    this.bytesMax = bytesMax;
  }

  /** The total at the latest check. */
  get usedBytes(): number {
    return this.#used.total;
  }

  /** Whether connections should stop reading ahead. */
  get isTight(): boolean {
    return this.#used.total > this.bytesMax * TIGHT_SHARE;
  }

  /** Whether the connections of a keyspace that hold memory should start no further work. */
  isNearlyFull(keyspace: string): boolean {
    return !this.#used.fits(keyspace, 0, this.bytesMax * NEARLY_FULL_SHARE);
  }

  /** Whether cancelled calls alone fill the memory, so that no call of a keyspace should start. */
  isExhausted(keyspace: string): boolean {
    return !this.abandoned.fits(keyspace, 0, this.bytesMax * NEARLY_FULL_SHARE);
  }

  /**
   * Returns whether a keyspace may receive a request of this size, after closing stalled connections
   * if necessary. A request within its share can cost another keyspace a connection.
   */
  makeRoom(keyspace: string, bytes: number): boolean {
    const limitBytes = this.bytesMax * REQUESTS_SHARE;
    if (this.#used.total + this.#changedBytes + bytes > limitBytes) this.check(bytes);
    if (keyspace === NO_KEYSPACE) return this.#used.total + bytes <= limitBytes;
    return this.#used.fits(keyspace, bytes, limitBytes);
  }

  add(holder: MemoryHolder): void {
    this.#holders.add(holder);
  }

  delete(holder: MemoryHolder): void {
    this.#holders.delete(holder);
  }

  /** Reports that a holder has grown or shrunk. This can evict any holder, including that one. */
  changed(bytes: number): void {
    const isNearlyFull = this.#used.total > this.bytesMax * NEARLY_FULL_SHARE;
    if (bytes > 0 || isNearlyFull) this.#changedBytes += Math.abs(bytes);
    if (this.#changedBytes >= this.bytesMax * CHECK_SHARE) this.check();
  }

  /** Enforces the limits as if `plannedBytes` were added. Also call it periodically. */
  check(plannedBytes = 0): void {
    const { bytesMax, abandoned } = this;
    this.#changedBytes = 0;
    const holding = [...this.#holders].filter(({ heldBytes }) => heldBytes > 0);
    const unauthenticated = holding.filter(({ isAuthenticated }) => !isAuthenticated);
    trim(unauthenticated, bytesMax * UNAUTHENTICATED_SHARE, 'callers without credentials');
    if (abandoned.total + bytesOf(holding) + plannedBytes > bytesMax * NEARLY_FULL_SHARE) {
      const stalled = holding.filter(({ isStalled }) => isStalled);
      trim(stalled, bytesMax * STALLED_SHARE, 'callers that have stopped reading or sending');
    }
    trim(holding, bytesMax, 'callers');
    this.#used = abandoned.copy();
    for (const { keyspace, heldBytes } of holding) this.#used.add(keyspace, heldBytes);
  }
}

/** A holder whose owner reports each change. It must be closed. */
export class Account implements MemoryHolder {
  heldBytes = 0;
  isStalled = false;
  isAuthenticated: boolean;
  readonly keyspace: string;
  readonly memory: CallerMemory;
  readonly #onEvicted: (reason: string) => void;
  #isClosed = false;

  constructor(
    memory: CallerMemory,
    owner: Pick<MemoryHolder, 'isAuthenticated' | 'keyspace'>,
    onEvicted: (reason: string) => void,
  ) {
    this.memory = memory;
    this.isAuthenticated = owner.isAuthenticated;
    this.keyspace = owner.keyspace;
    this.#onEvicted = onEvicted;
    memory.add(this);
  }

  /** `bytes` is negative when memory is released. This can close the connection. */
  change(bytes: number): void {
    if (this.#isClosed) return;
    this.heldBytes += bytes;
    this.memory.changed(bytes);
  }

  evict(reason: string): void {
    this.close();
    this.#onEvicted(reason);
  }

  close(): void {
    this.#isClosed = true;
    this.heldBytes = 0;
    this.memory.delete(this);
  }
}

function bytesOf(holders: readonly MemoryHolder[]): number {
  return holders.reduce((sum, { heldBytes }) => sum + heldBytes, 0);
}

/** Evicts the largest holder of the keyspace that holds the most, until the others fit. */
function trim(holders: MemoryHolder[], bytesMax: number, subject: string): void {
  let totalBytes = bytesOf(holders);
  if (totalBytes <= bytesMax) return;
  const reason =
    `${subject} hold more than ${bytesMax} bytes of requests and unread responses, and this ` +
    'connection had the most; read the responses, or send fewer requests at a time';
  const groups = new Map<string, { bytes: number; readonly smallestFirst: MemoryHolder[] }>();
  for (const holder of holders.sort((a, b) => b.heldBytes - a.heldBytes).reverse()) {
    const group = groups.getOrInsert(holder.keyspace, { bytes: 0, smallestFirst: [] });
    group.bytes += holder.heldBytes;
    group.smallestFirst.push(holder);
  }
  while (totalBytes > bytesMax) {
    const largest = [...groups.values()].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    const holder = largest.smallestFirst.pop();
    if (holder === undefined) return;
    largest.bytes -= holder.heldBytes;
    totalBytes -= holder.heldBytes;
    holder.evict(reason);
  }
}
