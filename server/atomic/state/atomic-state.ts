import { isDeepStrictEqual } from 'node:util';
import type { Rows } from '../../../proto/counters/rows.ts';
import type { CounterPage, ListQuery, ReservationPage } from '../../../proto/counters/service.ts';
import { fail } from '../../raft/index.ts';
import { executeBatch } from './batch-executor.ts';
import { Counters, type ReadResult } from './counters.ts';
import { TableDigest, combinedHash, type StateDigests, type StateScalars } from './digest.ts';
import type { LoggedBatch } from './fingerprint.ts';
import { KeyedHashing, type Seed } from './hashing.ts';
import { NO_RECORD, type KeyChunk } from './key-chunk.ts';
import { KeyTable, type PositionRange } from './key-table.ts';
import { listCounters, listReservations } from './list.ts';
import { Requests } from './requests.ts';
import { dueReservations } from './reservations.ts';
import { Results } from './results.ts';
import { sessionBytes } from './session.ts';
import { Sessions } from './sessions.ts';
import type { Settings } from './settings.ts';

/** The seed until the first `configure` entry. Only imported counters exist before it. */
const NO_SEED: Seed = { low: 0, high: 0 };

/** The size of the state. Keys and request IDs include expired ones that have not been swept. */
type Usage = {
  readonly keys: number;
  /** Keys that have a TTL. */
  readonly expiringKeys: number;
  /** Includes expired ones whose amounts have not been returned yet. */
  readonly reservations: number;
  /** Logical size of the reservations. It is part of `keyBytes`. */
  readonly reservationBytes: number;
  /** Logical size of the keys and reservations, which `memoryBudgetBytes` limits. */
  readonly keyBytes: number;
  readonly requestIds: number;
  /** Logical size of the request IDs and their results, which `requestBytesMax` limits. */
  readonly requestBytes: number;
  /** Memory of the tables on this member. Unlike the other fields, it is not replicated. */
  readonly allocatedBytes: number;
  /** Sessions of clients. */
  readonly sessions: number;
  /** Logical size of the sessions of clients and members, with their stored results. */
  readonly sessionBytes: number;
};

/**
 * The replicated state: counters, reservations, request IDs, sessions, settings and the group time.
 * The effect of an entry depends only on this state and the entry, so all members reach the same state.
 */
export class AtomicState {
  /** Undefined until the first `configure` entry, which a leader commits before any write. */
  settings: Settings | undefined;
  /** The highest applied stamp, in milliseconds of group time. */
  timeMs = 0;
  /** The key of the hash that orders the keys. */
  seed = NO_SEED;
  /** The first `configure` entry replaces `counters` and `requests`. */
  counters: Counters;
  requests = new Requests(NO_SEED, this);
  readonly sessions = new Sessions();
  /** Whether more reservations had expired at the last stamp than one entry may end. */
  hasReleasesPending = false;
  /** Reservations that have expired since this member created or loaded the state. Not replicated. */
  expiredReservations = 0;
  readonly #capacity: number;
  // The digests do not cover these fields, so a second copy reveals their corruption.
  #timeCopyMs = 0;
  #seedCopy = { ...NO_SEED };
  #settingsCopy: Settings | undefined;
  /** Receives the results that no caller waits for on this member. */
  #unusedResults = new Results(0);

  /** @param capacity - number of counters to preallocate memory for. This is not a limit. */
  constructor(capacity = 0) {
    this.#capacity = capacity;
    this.counters = this.#countersOf(NO_SEED, new KeyTable(new KeyedHashing(NO_SEED), capacity));
  }

  usage(): Usage {
    const keys = this.counters.table;
    const reservations = this.counters.reservationTable;
    const requests = this.requests.table;
    const { clients, members } = this.sessions.digest;
    return {
      keys: keys.size,
      expiringKeys: keys.expiring,
      reservations: reservations.expiring,
      reservationBytes: reservations.logicalBytes,
      keyBytes: keys.logicalBytes + reservations.logicalBytes,
      requestIds: requests.size,
      requestBytes: requests.logicalBytes,
      allocatedBytes: keys.allocatedBytes + reservations.allocatedBytes + requests.allocatedBytes,
      sessions: clients.sessions,
      sessionBytes: sessionBytes(clients) + sessionBytes(members),
    };
  }

  /** Returns a 64-bit hash of the whole state, from its running digests. */
  hash(): bigint {
    return combinedHash(this.digests(), this.scalars());
  }

  digests(): StateDigests {
    return {
      counters: this.counters.table.digest,
      reservations: this.counters.reservationTable.digest,
      requests: this.requests.table.digest,
      sessions: this.sessions.digest,
    };
  }

  scalars(): StateScalars {
    const { seed, settings, timeMs } = this;
    return { seed, settings, timeMs };
  }

  /** Returns false if one of the scalars has changed without a log entry. */
  hasIntactScalars(): boolean {
    return (
      this.timeMs === this.#timeCopyMs &&
      isDeepStrictEqual(this.seed, this.#seedCopy) &&
      isDeepStrictEqual(this.settings, this.#settingsCopy)
    );
  }

  /** Reads the keys of `rows`, as of the applied time. Remaining TTLs count from `nowMs`. */
  read(rows: Rows, nowMs: number): ReadResult {
    const result = this.counters.read(rows, nowMs);
    if (!result.hasHolds) return result;
    // A held amount expires like a key. Which keys are affected is not known before it is returned.
    const isDue =
      result.isDue || this.counters.reservationTable.hasExpired(Math.max(nowMs, this.timeMs));
    return { ...result, hasTtl: true, isDue };
  }

  /** Returns one page of the counters, as of the applied time. */
  list(query: ListQuery): CounterPage {
    return listCounters(this.counters.table, query, this);
  }

  /** Returns one page of the reservations, as of the applied time. */
  listReservations(query: ListQuery): ReservationPage {
    return listReservations(this.counters.reservationTable, query, this);
  }

  /** Applies an entry's stamp, and ends as many expired reservations as one entry may. */
  applyStamp(stampMs: number): void {
    this.advanceTime(stampMs);
    this.hasReleasesPending = false;
    if (this.counters.reservationTable.size === 0) return;
    const { records, isComplete } = dueReservations(this.counters.reservationTable, this.timeMs);
    this.counters.expireReservations(records);
    this.expiredReservations += records.length;
    this.hasReleasesPending = !isComplete;
  }

  /** Group time never decreases. */
  advanceTime(stampMs: number): void {
    if (stampMs <= this.timeMs) return;
    // Adding the step preserves a difference between the two, which assigning would erase.
    this.#timeCopyMs += stampMs - this.timeMs;
    this.timeMs = stampMs;
  }

  setSettings(settings: Settings): void {
    this.settings = settings;
    this.#settingsCopy = { ...settings };
  }

  /**
   * Executes the batches of the entry at `index` in order. `results` is undefined if no caller
   * waits for them.
   */
  applyWrites(batches: readonly LoggedBatch[], index: number, results: Results | undefined): void {
    let at = 0;
    for (const batch of batches) {
      const { count } = batch.rows;
      executeBatch(this, { batch, index, results: results ?? this.#scratchResults(count), at });
      if (results !== undefined) at += count;
    }
  }

  /** Removes the expired keys and request IDs in a range, and returns their number. */
  sweep(range: PositionRange): number {
    const { counters, requests, timeMs } = this;
    return counters.table.sweep(range, timeMs) + requests.table.sweep(range, timeMs);
  }

  /**
   * Applies a `configure` entry. The first one sets the seed, and moves every imported counter to
   * its position under it. The generator yields after each chunk of that work and
   * changes the state only in its last step, so reads may run between the steps. Writes may not.
   * Returns false, and changes nothing, if the counters do not match their running hash.
   */
  *configure(seed: Seed, settings: Settings): Generator<void, boolean> {
    if (this.settings === undefined) {
      const capacity = Math.max(this.#capacity, this.counters.size);
      const table = new KeyTable(new KeyedHashing(seed), capacity);
      const { digest } = this.counters.table;
      const copied = new TableDigest(digest.hashing);
      for (const chunk of this.counters.table.chunks()) {
        copyRecords(chunk, table, copied);
        yield;
      }
      // The new table computes its hash from the copies, so a corrupt value would then seem valid.
      if (copied.hash.value() !== digest.hash.value()) return false;
      this.setSeed(seed, table);
    }
    this.setSettings(settings);
    return true;
  }

  /** Runs all steps of `configure` at once. */
  configureNow(seed: Seed, settings: Settings): boolean {
    const steps = this.configure(seed, settings);
    let step = steps.next();
    while (step.done !== true) step = steps.next();
    return step.value;
  }

  /** Sets the group's seed. `table` holds the counters and is keyed with `seed`. */
  setSeed(seed: Seed, table: KeyTable): void {
    const size = this.requests.table.size + this.counters.reservationTable.size;
    if (size > 0) fail(`a new seed would drop ${size} request IDs and reservations`);
    this.counters = this.#countersOf(seed, table);
    this.requests = new Requests(seed, this);
    this.seed = seed;
    this.#seedCopy = { ...seed };
  }

  #countersOf(seed: Seed, counters: KeyTable): Counters {
    return new Counters({ counters, reservations: new KeyTable(new KeyedHashing(seed)) }, this);
  }

  #scratchResults(count: number): Results {
    if (this.#unusedResults.statuses.length < count) this.#unusedResults = new Results(count);
    return this.#unusedResults;
  }
}

function copyRecords(chunk: KeyChunk, table: KeyTable, copied: TableDigest): void {
  for (let slot = 0; slot < chunk.slotCount; slot++) {
    const at = chunk.recordAt(slot);
    if (at === NO_RECORD) continue;
    table.set(chunk.words, at);
    copied.count(chunk.words, at, 1);
  }
}
