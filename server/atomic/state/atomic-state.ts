// The root of the replicated state, which ../state-machine.ts changes for each entry. The data is
// in keyspaces (keyspaces.ts, keyspace.ts). A batch of writes passes through batch-executor.ts,
// which detects duplicates, to counters.ts, which executes its operations.
import { isDeepStrictEqual } from 'node:util';
import { OLDEST_FORMAT, supports } from '../../../common/counters/format.ts';
import type { SetResult } from '../../../common/counters/sequences.ts';
import { executeBatch } from './batch-executor.ts';
import { TableDigest, combinedHash, type StateScalars } from './digest.ts';
import type { LoggedBatch } from './fingerprint.ts';
import { KeyedHashing, type Seed } from './table/hashing.ts';
import { NO_RECORD, type KeyChunk } from './table/key-chunk.ts';
import { KeyTable } from './table/key-table.ts';
import type { Keyspace, Usage, KeyspaceGroup } from './keyspace.ts';
import { Keyspaces } from './keyspaces.ts';
import { ScratchResults, type Results } from './results.ts';
import type { Registration } from './retries/sessions.ts';
import type { Settings } from './settings.ts';
import type { Pausable } from './pausable.ts';
import { formatOfOpening, OpeningState } from './opening.ts';
import type { SequenceChange, SequencesImage } from './sequences/sequence-encoding.ts';
import { Sequences, type OnRaised } from './sequences/sequences.ts';
import { markBuckets } from './values/key-scan.ts';

/** The seed until the first `configure` entry. Only imported counters exist before it. */
const NO_SEED: Seed = { low: 0, high: 0 };

/** The result of an entry that opens a session. */
export type RegistrationResult = 'registered' | 'idTaken' | 'keyspacesFull';

/**
 * The replicated state: the keyspaces, the rules of sequences, the settings and the group time.
 * The effect of an entry depends only on this state and the entry, so all members reach the same state.
 */
export class AtomicState {
  /** Undefined until the first `configure` entry, which a leader commits before any write. */
  settings: Settings | undefined;
  /**
   * The group time in milliseconds: the highest time (stamp) that a leader has put into an applied
   * entry.
   */
  timeMs = 0;
  /** The key of the hash that orders the keys. */
  seed = NO_SEED;
  readonly keyspaces: Keyspaces;
  readonly opening = new OpeningState();
  readonly sequences: Sequences;
  /** Reservations that have expired since this member created or loaded the state. Not replicated. */
  expiredReservations = 0;
  // The digests do not cover these fields, so a second copy reveals their corruption.
  #timeCopyMs = 0;
  #seedCopy = { ...NO_SEED };
  #settingsCopy: Settings | undefined;
  /** Receives the results that no caller waits for on this member. */
  readonly #unusedResults = new ScratchResults();
  onUnlock: KeyspaceGroup['onUnlock'];

  /** @param capacity - number of counters to preallocate memory for. This is not a limit. */
  constructor(capacity = 0) {
    this.keyspaces = new Keyspaces(this, capacity);
    this.sequences = new Sequences(this.keyspaces, this.opening);
  }

  /** Whether a keyspace had more expired reservations at the last stamp than that entry could end. */
  get hasReleasesPending(): boolean {
    return this.keyspaces.all.some(({ hasReleasesPending }) => hasReleasesPending);
  }

  /** The format version by which entries are applied. An opening raises it. */
  get format(): number {
    return this.opening.format;
  }

  /** Returns the totals of all keyspaces. */
  usage(): Usage {
    const usages = this.keyspaces.all.map((keyspace) => keyspace.usage());
    const sum = (field: keyof Usage): number =>
      usages.reduce((total, usage) => total + usage[field], 0);
    return {
      keys: sum('keys'),
      expiringKeys: sum('expiringKeys'),
      reservations: sum('reservations'),
      reservationBytes: sum('reservationBytes'),
      keyBytes: sum('keyBytes'),
      settlements: sum('settlements'),
      requestIds: sum('requestIds'),
      requestBytes: sum('requestBytes'),
      allocatedBytes: sum('allocatedBytes'),
      sessions: sum('sessions'),
      sessionBytes: sum('sessionBytes'),
      usedBytes: sum('usedBytes'),
    };
  }

  /** Frees the records of all tables. Only the totals, the scalars and the hash stay valid. */
  discardRecords(): void {
    for (const { tables, heldSums } of this.keyspaces.all) {
      for (const table of [...Object.values(tables), heldSums.table]) table.discardRecords();
    }
  }

  /** Returns a 64-bit hash of the whole state, from its running digests. */
  hash(): bigint {
    const digests = this.keyspaces.all.map((keyspace) => keyspace.digests());
    return combinedHash(digests, this.scalars());
  }

  scalars(): StateScalars {
    const { seed, settings, timeMs } = this;
    const opening = this.opening.image();
    const sequences = opening && { ...opening, ...this.sequences.image() };
    return { seed, settings, timeMs, sequences };
  }

  /** Restores the field `sequences` of the scalars. */
  restoreOpened(image: SequencesImage): void {
    this.opening.restore(image);
    this.sequences.restore(image);
  }

  /** Returns false if one of the scalars has changed without a log entry. */
  hasIntactScalars(): boolean {
    return (
      this.timeMs === this.#timeCopyMs &&
      isDeepStrictEqual(this.seed, this.#seedCopy) &&
      isDeepStrictEqual(this.settings, this.#settingsCopy)
    );
  }

  /** Applies an entry's stamp, and ends as many expired reservations as one entry may. */
  applyStamp(stampMs: number): void {
    this.advanceTime(stampMs);
    const holdsMax = this.keyspaces.holdsMaxAt(this.timeMs);
    for (const keyspace of this.keyspaces.all) {
      this.expiredReservations += keyspace.endReservations(holdsMax);
    }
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
    this.#settingsCopy = { ...settings, keyspaceLimits: new Map(settings.keyspaceLimits) };
    this.keyspaces.applySettings();
  }

  /**
   * Executes the batches of the entry at `index` in order. `results` is undefined if no caller
   * waits for them.
   */
  *applyWrites(
    batches: readonly LoggedBatch[],
    index: number,
    results: Results | undefined,
  ): Pausable {
    let at = 0;
    for (const batch of batches) {
      const { count } = batch.rows;
      const target = results ?? this.#unusedResults.take(count);
      yield;
      yield* executeBatch(this.keyspaces, { batch, index, results: target, at });
      if (results !== undefined) at += count;
    }
  }

  /** Applies an opening, and returns whether it starts a lineage. For other changes, see `Sequences.apply`. */
  *applyChange(change: SequenceChange, onRaised?: OnRaised): Pausable<boolean | SetResult[]> {
    if (change.type !== 'open') return yield* this.sequences.apply(change);
    // Only this release opens such a state in format 8, so no stored entry changes its meaning.
    if (this.format < OLDEST_FORMAT && supports(formatOfOpening(change), 'strictKinds')) {
      for (const keyspace of this.keyspaces.all) yield* markBuckets(keyspace);
    }
    const isNewLineage = this.opening.apply(change);
    yield* this.sequences.open(change, isNewLineage, onRaised);
    return isNewLineage;
  }

  /** Opens a session at the entry `index`, and creates its keyspace if necessary. */
  register(name: string, registration: Registration, index: number): RegistrationResult {
    const keyspace = this.keyspaces.open(name);
    if (keyspace === undefined) return 'keyspacesFull';
    if (!keyspace.sessions.register(registration, index)) return 'idTaken';
    this.keyspaces.limitSessions(keyspace, registration.isMember);
    return 'registered';
  }

  /**
   * Applies a `configure` entry. The first one sets the seed, and moves every imported counter to
   * its position under it. The state changes only after the last pause.
   * Returns false, and changes nothing, if the counters do not match their running hash.
   */
  *configure(seed: Seed, settings: Settings): Pausable<boolean> {
    if (this.settings === undefined) {
      const tables = new Map<Keyspace, KeyTable>();
      for (const keyspace of this.keyspaces.all) {
        const { table } = keyspace.counters;
        const capacity = Math.max(this.keyspaces.capacityOf(keyspace.name), table.size);
        const rehashed = new KeyTable(new KeyedHashing(seed), capacity);
        if (!(yield* copyTable(table, rehashed))) return false;
        tables.set(keyspace, rehashed);
      }
      this.setSeed(seed);
      for (const [keyspace, table] of tables) keyspace.reseed(table);
    }
    this.setSettings(settings);
    return true;
  }

  /** Sets the group's seed. Every existing keyspace must then be reseeded. */
  setSeed(seed: Seed): void {
    this.seed = seed;
    this.#seedCopy = { ...seed };
  }
}

/** Yields after each chunk. Returns false if the records do not match their running hash. */
function* copyTable(from: KeyTable, to: KeyTable): Pausable<boolean> {
  const copied = new TableDigest(from.digest.hashing);
  for (const chunk of from.chunks()) {
    copyRecords(chunk, to, copied);
    yield;
  }
  // The new table computes its hash from the copies, so a corrupt value would then seem valid.
  return copied.hash.value() === from.digest.hash.value();
}

function copyRecords(chunk: KeyChunk, table: KeyTable, copied: TableDigest): void {
  for (let slot = 0; slot < chunk.slotCount; slot++) {
    const at = chunk.recordAt(slot);
    if (at === NO_RECORD) continue;
    table.set(chunk.words, at);
    copied.count(chunk.words, at, 1);
  }
}
