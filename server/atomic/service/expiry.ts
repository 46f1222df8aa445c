import type { Clock, Term } from '../../raft/index.ts';
import type { Proposal } from '../proposal.ts';
import type { AtomicStateMachine } from '../state-machine.ts';
import { encodeTick } from '../state/command.ts';
import { POSITIONS, type PositionRange } from '../state/key-table.ts';
import type { GroupClock } from './group-clock.ts';
import type { ServiceNode } from './service-node.ts';

export type ExpiryDependencies = {
  readonly node: ServiceNode;
  readonly stateMachine: AtomicStateMachine;
  readonly clock: Clock;
  readonly groupClock: GroupClock;
};

const INTERVAL_MS_MIN = 25;
const INTERVAL_MS_MAX = 1_000;
/** Keys and request IDs that one tick examines, on average. This bounds the time to apply it. */
const SWEEP_ITEMS = 16_384;
/** A table that has been emptied still takes time to scan, so its memory counts as items too. */
const ALLOCATED_BYTES_PER_ITEM = 128;
/** A tick that reclaims this many items shows that more are waiting. */
const RECLAIMED_MANY = SWEEP_ITEMS / 16;
/** While many items expire, the sweep examines two items for every operation written. */
const OPERATIONS_PER_SWEEP = SWEEP_ITEMS / 2;
const NEARLY_FULL = 0.9;
/** Spreads the terms' first positions evenly, so that frequent elections starve no range. */
const GOLDEN_RATIO_32 = 0x9e3779b9;
const NO_SWEEP = { from: 0, to: 0 };

/** Proposes the leader's ticks, which advance group time and reclaim what has expired. */
export class Expiry {
  readonly #deps: ExpiryDependencies;
  #term: Term | undefined;
  #position = 0;
  /** The positions swept and the most items seen since the current pass over all positions began. */
  #pass = { positions: 0, itemsMax: 0 };
  #intervalMs = INTERVAL_MS_MAX;
  #sweptAt = -Infinity;
  #sweepsInFlight = 0;
  #isEndingReservations = false;
  #operationsSinceSweep = 0;
  #stamp: { readonly ms: number; readonly applied: Promise<unknown> } | undefined;

  constructor(deps: ExpiryDependencies) {
    this.#deps = deps;
  }

  /** Proposes a tick if one is due. Returns the longest delay, in ms, until the next call. */
  poll(): number {
    const { clock, groupClock } = this.#deps;
    // Start the term's clock even if nothing is stamped yet.
    groupClock.now();
    const term = this.#sweepingTerm();
    if (term === undefined) return Infinity;
    this.endPendingReservations();
    const isDue = clock.now() - this.#sweptAt >= this.#intervalMs;
    if (isDue && this.#sweepsInFlight === 0) void this.#sweep(term);
    return Math.max(INTERVAL_MS_MIN, this.#sweptAt + this.#intervalMs - clock.now());
  }

  /** Keeps the sweep ahead of the writes, which a timer alone cannot do under heavy load. */
  recordWrites(operations: number): void {
    if (this.#intervalMs === INTERVAL_MS_MAX) return;
    this.#operationsSinceSweep += operations;
    const term = this.#sweepingTerm();
    if (term === undefined) this.#operationsSinceSweep = 0;
    while (term !== undefined && this.#operationsSinceSweep >= OPERATIONS_PER_SWEEP) {
      this.#operationsSinceSweep -= OPERATIONS_PER_SWEEP;
      void this.#sweep(term);
    }
  }

  /** Calls `endReservations` if the last stamp has left expired reservations. */
  endPendingReservations(): void {
    if (this.#deps.stateMachine.state.hasReleasesPending) this.endReservations();
  }

  /** Commits a stamp, and one after another while more reservations have expired than one ends. */
  endReservations(): void {
    if (this.#isEndingReservations) return;
    this.#isEndingReservations = true;
    this.#stampWhilePending()
      // The group is read-only, busy or has another leader. The next poll tries again.
      .catch(() => undefined)
      .finally(() => (this.#isEndingReservations = false));
  }

  async #stampWhilePending(): Promise<void> {
    const { stateMachine, groupClock } = this.#deps;
    do {
      if (stateMachine.leaderTerm === undefined) return;
      await this.commitStamp(stateMachine.leaderTerm, groupClock.now());
    } while (stateMachine.state.hasReleasesPending);
  }

  /** Sweeps sooner, because a write was rejected for memory that expired items may hold. */
  hurry(): void {
    this.#intervalMs = INTERVAL_MS_MIN;
  }

  /**
   * Resolves when a stamp of at least `stampMs`, the current group time, has been applied.
   *
   * @throws RaftError if the node rejects the entry or loses leadership.
   */
  async commitStamp(term: Term, stampMs: number): Promise<void> {
    if (this.#stamp === undefined || this.#stamp.ms < stampMs) {
      const data = encodeTick(stampMs, NO_SWEEP);
      this.#stamp = { ms: stampMs, applied: this.#deps.node.apply({ data, expectedTerm: term }) };
    }
    const stamp = this.#stamp;
    try {
      await stamp.applied;
    } finally {
      if (this.#stamp === stamp) this.#stamp = undefined;
    }
  }

  /** Returns the term if this member is the leader and something can expire. */
  #sweepingTerm(): Term | undefined {
    const { leaderTerm, state } = this.#deps.stateMachine;
    if (leaderTerm === undefined) return undefined;
    const { expiringKeys, reservations, requestIds } = state.usage();
    return expiringKeys + reservations + requestIds > 0 ? leaderTerm : undefined;
  }

  async #sweep(term: Term): Promise<void> {
    const { node, clock, groupClock } = this.#deps;
    const data = encodeTick(groupClock.now(), this.#nextRange(term));
    const proposal: Proposal = { applied: false };
    this.#sweptAt = clock.now();
    this.#sweepsInFlight++;
    try {
      await node.apply({ data, context: proposal, expectedTerm: term });
      this.#adaptInterval(proposal.reclaimed ?? 0);
    } catch {
      // The group is read-only, busy or has another leader. The next pass covers this range.
      this.#intervalMs = INTERVAL_MS_MAX;
    } finally {
      this.#sweepsInFlight--;
    }
  }

  #nextRange(term: Term): PositionRange {
    if (term !== this.#term) this.#position = Math.imul(term, GOLDEN_RATIO_32) >>> 0;
    this.#term = term;
    const { keys, requestIds, allocatedBytes } = this.#deps.stateMachine.state.usage();
    const items = Math.max(keys + requestIds, allocatedBytes / ALLOCATED_BYTES_PER_ITEM);
    if (this.#pass.positions >= POSITIONS) this.#pass = { positions: 0, itemsMax: 0 };
    const pass = this.#pass;
    // Sweeping lowers the count, but not the density of the ranges that are still ahead.
    pass.itemsMax = Math.max(pass.itemsMax, items, SWEEP_ITEMS);
    const width = Math.ceil((POSITIONS * SWEEP_ITEMS) / pass.itemsMax);
    const from = width === POSITIONS ? 0 : this.#position;
    const to = Math.min(POSITIONS, from + width);
    pass.positions += to - from;
    this.#position = to % POSITIONS;
    return { from, to };
  }

  #adaptInterval(reclaimed: number): void {
    const isUrgent = reclaimed >= RECLAIMED_MANY || (reclaimed > 0 && this.#isNearlyFull());
    this.#intervalMs = isUrgent ? INTERVAL_MS_MIN : Math.min(INTERVAL_MS_MAX, 2 * this.#intervalMs);
  }

  #isNearlyFull(): boolean {
    const { keyspaces, settings } = this.#deps.stateMachine.state;
    if (settings === undefined) return false;
    return keyspaces.all.some((keyspace) => {
      const { keyBytesMax, requestBytesMax } = keyspaces.refreshQuota(keyspace);
      return (
        keyspace.keyBytes >= NEARLY_FULL * keyBytesMax ||
        keyspace.requestBytes >= NEARLY_FULL * requestBytesMax
      );
    });
  }
}
