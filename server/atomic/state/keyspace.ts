// The replicated state of one keyspace, which is one tenant's data: the tables of counters,
// reservations, settlements and request IDs, and the sessions. keyspaces.ts has all keyspaces of a
// group.
import type { MemoryUsage } from '../../../common/counters/descriptions.ts';
import type { Key } from '../../../common/counters/operation.ts';
import { RowReader } from '../../../common/counters/row-reader.ts';
import type { Rows } from '../../../common/counters/rows.ts';
import type { CounterPage, ListQuery } from '../../../common/counters/service.ts';
import { fail } from '../../raft/index.ts';
import { Counters, type ReadResult } from './counters.ts';
import type { KeyspaceDigests, GroupScalars } from './digest.ts';
import { KeyedHashing } from './table/hashing.ts';
import { KeyTable, type PositionRange } from './table/key-table.ts';
import { listCounters, listReservations } from './list.ts';
import { Allotment, type Quota } from './quota.ts';
import { Requests } from './retries/requests.ts';
import { HeldSums } from './reservations/held-sums.ts';
import { dueReservations } from './reservations/reservations.ts';
import { Sessions } from './retries/sessions.ts';
import type { Sequence } from './sequences/sequence.ts';
import { perTable, type PerTable } from './table/tables.ts';

/** Working on this many words of a reservation takes about as long as a plain operation. */
const WORDS_PER_OPERATION = 16;

/** The size of a state. Keys, settlements and request IDs include expired ones that have not been swept. */
export type Usage = {
  readonly keys: number;
  /** Keys that have a TTL. */
  readonly expiringKeys: number;
  /** Includes expired ones whose amounts have not been returned yet. */
  readonly reservations: number;
  /** Logical size of the reservations. It is part of `keyBytes`. */
  readonly reservationBytes: number;
  /** Logical size of the keys and reservations. */
  readonly keyBytes: number;
  readonly settlements: number;
  readonly requestIds: number;
  /** Logical size of the request IDs and their results. */
  readonly requestBytes: number;
  /** Memory of the tables on this member. Unlike the other fields, it is not replicated. */
  readonly allocatedBytes: number;
  /** Sessions of clients. */
  readonly sessions: number;
  /** Logical size of the sessions of clients and members, with their stored results. */
  readonly sessionBytes: number;
  /** What counts towards a keyspace's limit: all logical sizes but that of the members' sessions. */
  readonly usedBytes: number;
};

/** What a keyspace needs of the state that contains it. */
export type KeyspaceGroup = GroupScalars & {
  readonly format: number;
  /** See `Environment.onUnlock`. */
  readonly onUnlock?: ((keyspace: string, database: number, token: Key) => void) | undefined;
};

export class Keyspace {
  readonly name: string;
  readonly allotment = new Allotment();
  counters: Counters;
  heldSums: HeldSums;
  requests: Requests;
  sessions = new Sessions();
  sequences: readonly Sequence[] = [];
  /** Whether more reservations had expired at the last stamp than that entry could end. */
  hasReleasesPending = false;
  readonly #group: KeyspaceGroup;
  readonly #quotaOf: (keyspace: Keyspace) => Quota;
  #quota: Quota | undefined;

  /**
   * @param group - the state that contains the keyspace, whose fields change.
   * @param quotaOf - see `Keyspaces.quotaOf`.
   * @param table - holds the counters, and is keyed with the group's seed.
   */
  constructor(
    name: string,
    group: KeyspaceGroup,
    quotaOf: (keyspace: Keyspace) => Quota,
    table?: KeyTable,
  ) {
    this.name = name;
    this.#group = group;
    this.#quotaOf = quotaOf;
    [this.counters, this.heldSums] = this.#countersOf(table);
    this.requests = new Requests(group.seed, this);
  }

  get timeMs(): number {
    return this.#group.timeMs;
  }

  get format(): number {
    return this.#group.format;
  }

  get requestWindowMs(): number {
    return this.#group.settings?.requestWindowMs ?? 0;
  }

  /** The quota of the current batch. It is computed on first use, because most batches need none. */
  get quota(): Quota {
    return (this.#quota ??= this.#quotaOf(this));
  }

  onUnlock(database: number, token: Key): void {
    this.#group.onUnlock?.(this.name, database, token);
  }

  get keyBytes(): number {
    return this.counters.table.logicalBytes + this.counters.reservationTable.logicalBytes;
  }

  get requestBytes(): number {
    return this.requests.table.logicalBytes;
  }

  get tables(): PerTable<KeyTable> {
    const { table, reservationTable: reservations, settlementTable: settlements } = this.counters;
    return { counters: table, reservations, settlements, requests: this.requests.table };
  }

  get isEmpty(): boolean {
    const { sessions, counters } = this;
    if (counters.settlementTable.size > 0) return false;
    return (
      this.keyBytes + this.requestBytes + sessions.bytesOf(false) + sessions.bytesOf(true) === 0
    );
  }

  /** Call it before each batch of writes, and never within one. */
  resetQuota(): void {
    this.#quota = undefined;
  }

  usage(): Usage {
    const { keyBytes, requestBytes, sessions } = this;
    const { counters: keys, reservations, settlements, requests } = this.tables;
    return {
      keys: keys.size,
      expiringKeys: keys.expiring,
      reservations: reservations.expiring,
      reservationBytes: reservations.logicalBytes,
      keyBytes,
      settlements: settlements.size,
      requestIds: requests.size,
      requestBytes,
      allocatedBytes: [...Object.values(this.tables), this.heldSums.table].reduce(
        (sum, one) => sum + one.allocatedBytes,
        0,
      ),
      sessions: sessions.digest.clients.sessions,
      sessionBytes: sessions.bytesOf(false) + sessions.bytesOf(true),
      usedBytes: keyBytes + requestBytes + sessions.bytesOf(false),
    };
  }

  digests(): KeyspaceDigests {
    const { name, tables, sessions } = this;
    return { name, sessions: sessions.digest, ...perTable((table) => tables[table].digest) };
  }

  /**
   * Estimates the work of executing rows, in units of one plain operation. It assumes the keyspace's
   * largest reservation, so it needs no lookups. It is not replicated.
   */
  costOf({ bytes, count }: Rows): number {
    const extra = Math.floor(this.counters.reservationTable.recordWordsMax / WORDS_PER_OPERATION);
    let cost = count;
    for (const row = new RowReader(bytes); extra > 0 && row.next();) {
      if (row.layout.subject === 'storedReservation') cost += extra;
    }
    return cost;
  }

  /** Reads the keys of `rows`, as of the applied time. Remaining TTLs count from `nowMs`. */
  read(rows: Rows, nowMs: number, withTexts = false): ReadResult {
    const result = this.counters.read(rows, nowMs, withTexts);
    if (!result.hasHolds) return result;
    // A held amount expires like a key. Which keys are affected is not known before it is returned.
    const isDue =
      result.isDue || this.counters.reservationTable.hasExpired(Math.max(nowMs, this.timeMs));
    return { ...result, hasTtl: true, isDue };
  }

  /** Returns one page of the counters or of the reservations, as of the applied time. */
  list(query: ListQuery): CounterPage {
    const { counters } = this;
    const { reservations, database = 0 } = query;
    if (reservations === undefined) {
      const page = listCounters(counters.table, query, this.#group, this);
      return query.withUsage === true ? { ...page, usage: this.#memoryUsage() } : page;
    }
    const { key } = reservations;
    const generation = key === undefined ? undefined : counters.generationOf(key, database);
    if (key !== undefined && generation === undefined)
      return { counters: [], nextPosition: undefined };
    return listReservations(counters.reservationTable, query, this.#group, generation);
  }

  /** Ends expired reservations until they have about `holdsMax` held amounts, and returns their number. */
  endReservations(holdsMax: number): number {
    const { counters, timeMs } = this;
    this.hasReleasesPending = false;
    if (!counters.reservationTable.hasExpired(timeMs)) return 0;
    const { records, isComplete } = dueReservations(counters.reservationTable, timeMs, holdsMax);
    counters.expireReservations(records);
    this.hasReleasesPending = !isComplete;
    return records.length;
  }

  /** Removes the expired keys, settlements and request IDs in a range, and returns their number. */
  sweep(range: PositionRange): number {
    const { counters, requests, timeMs } = this;
    const tables = [counters.table, counters.settlementTable, requests.table];
    return tables.reduce((removed, table) => removed + table.sweep(range, timeMs), 0);
  }

  /**
   * Removes the counters, reservations, settlements and sessions. The request IDs stay until they expire, because
   * a retry would otherwise be executed again. A retry in a session is rejected with the session.
   */
  clear(): void {
    [this.counters, this.heldSums] = this.#countersOf(undefined);
    this.sessions = new Sessions();
    this.hasReleasesPending = false;
  }

  /** Follows a change of the group's seed. `table` holds the counters and is keyed with the new one. */
  reseed(table: KeyTable): void {
    const size = this.requests.table.size + this.counters.reservationTable.size;
    if (size > 0) fail(`a new seed would drop ${size} request IDs and reservations`);
    [this.counters, this.heldSums] = this.#countersOf(table);
    this.requests = new Requests(this.#group.seed, this);
  }

  #memoryUsage(): MemoryUsage {
    const { keys, reservations, reservationBytes, requestIds, requestBytes, sessions } =
      this.usage();
    // A read must not use `quota`, which would store its result for the next writes.
    const freeBytes = Math.max(0, this.#quotaOf(this).keyBytesMax - this.keyBytes);
    return {
      keys,
      keyBytes: this.counters.table.logicalBytes,
      reservations,
      reservationBytes,
      requestIds,
      requestBytes,
      sessions,
      sessionBytes: this.sessions.bytesOf(false),
      // A keyspace that does not exist has no allotment, and a group without settings no budget.
      ...(!this.isEmpty &&
        Number.isSafeInteger(freeBytes) && { limitBytes: this.allotment.limitBytes, freeBytes }),
    };
  }

  #countersOf(table: KeyTable | undefined): [Counters, HeldSums] {
    const hashing = new KeyedHashing(this.#group.seed);
    const counters = table ?? new KeyTable(hashing);
    const reservations = new KeyTable(hashing);
    const tables = { counters, reservations, settlements: new KeyTable(hashing) };
    return [new Counters(tables, this), new HeldSums(reservations)];
  }
}
