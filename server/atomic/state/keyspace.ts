import { RowReader } from '../../../proto/counters/row-reader.ts';
import type { Rows } from '../../../proto/counters/rows.ts';
import type { CounterPage, ListQuery, ReservationPage } from '../../../proto/counters/service.ts';
import { fail } from '../../raft/index.ts';
import { Counters, type ReadResult } from './counters.ts';
import type { KeyspaceDigests, GroupScalars } from './digest.ts';
import { KeyedHashing } from './hashing.ts';
import { KeyTable, type PositionRange } from './key-table.ts';
import { listCounters, listReservations } from './list.ts';
import { Quota } from './quota.ts';
import { Requests } from './requests.ts';
import { dueReservations } from './reservations.ts';
import { Sessions } from './sessions.ts';
import type { Sequence } from './sequence.ts';

/** Working on this many words of a reservation takes about as long as a plain operation. */
const WORDS_PER_OPERATION = 16;
/** The rows whose work grows with the stored reservation, which their own size does not show. */
const ON_STORED_RESERVATION: ReadonlySet<string> = new Set(['extend', 'settle', 'settlement']);

/** The size of a state. Keys and request IDs include expired ones that have not been swept. */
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

/** The replicated state of one keyspace: its counters, reservations, request IDs and sessions. */
export class Keyspace {
  readonly name: string;
  readonly quota = new Quota();
  counters: Counters;
  requests: Requests;
  sessions = new Sessions();
  sequences: readonly Sequence[] = [];
  /** Whether more reservations had expired at the last stamp than that entry could end. */
  hasReleasesPending = false;
  readonly #group: GroupScalars;

  /**
   * @param group - the state that contains the keyspace, whose fields change.
   * @param table - holds the counters, and is keyed with the group's seed.
   */
  constructor(name: string, group: GroupScalars, table?: KeyTable) {
    this.name = name;
    this.#group = group;
    this.counters = this.#countersOf(table);
    this.requests = new Requests(group.seed, this);
  }

  get timeMs(): number {
    return this.#group.timeMs;
  }

  get requestWindowMs(): number {
    return this.#group.settings?.requestWindowMs ?? 0;
  }

  get keyBytes(): number {
    return this.counters.table.logicalBytes + this.counters.reservationTable.logicalBytes;
  }

  get requestBytes(): number {
    return this.requests.table.logicalBytes;
  }

  get isEmpty(): boolean {
    const { sessions } = this;
    return (
      this.keyBytes + this.requestBytes + sessions.bytesOf(false) + sessions.bytesOf(true) === 0
    );
  }

  usage(): Usage {
    const { keyBytes, requestBytes, sessions } = this;
    const keys = this.counters.table;
    const reservations = this.counters.reservationTable;
    const requests = this.requests.table;
    return {
      keys: keys.size,
      expiringKeys: keys.expiring,
      reservations: reservations.expiring,
      reservationBytes: reservations.logicalBytes,
      keyBytes,
      requestIds: requests.size,
      requestBytes,
      allocatedBytes: keys.allocatedBytes + reservations.allocatedBytes + requests.allocatedBytes,
      sessions: sessions.digest.clients.sessions,
      sessionBytes: sessions.bytesOf(false) + sessions.bytesOf(true),
      usedBytes: keyBytes + requestBytes + sessions.bytesOf(false),
    };
  }

  digests(): KeyspaceDigests {
    return {
      name: this.name,
      counters: this.counters.table.digest,
      reservations: this.counters.reservationTable.digest,
      requests: this.requests.table.digest,
      sessions: this.sessions.digest,
    };
  }

  /**
   * Estimates the work of executing rows, in units of one plain operation. It assumes the keyspace's
   * largest reservation, so it needs no lookups. It is not replicated.
   */
  costOf({ bytes, count }: Rows): number {
    const extra = Math.floor(this.counters.reservationTable.recordWordsMax / WORDS_PER_OPERATION);
    let cost = count;
    for (const row = new RowReader(bytes); extra > 0 && row.next();) {
      if (ON_STORED_RESERVATION.has(row.layout.type)) cost += extra;
    }
    return cost;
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
    return listCounters(this.counters.table, query, this.#group);
  }

  /** Returns one page of the reservations, as of the applied time. */
  listReservations(query: ListQuery): ReservationPage {
    return listReservations(this.counters.reservationTable, query, this.#group);
  }

  /** Ends expired reservations up to about `holdsMax` holds, and returns their number. */
  endReservations(holdsMax: number): number {
    const { counters, timeMs } = this;
    this.hasReleasesPending = false;
    if (!counters.reservationTable.hasExpired(timeMs)) return 0;
    const { records, isComplete } = dueReservations(counters.reservationTable, timeMs, holdsMax);
    counters.expireReservations(records);
    this.hasReleasesPending = !isComplete;
    return records.length;
  }

  /** Removes the expired keys and request IDs in a range, and returns their number. */
  sweep(range: PositionRange): number {
    const { counters, requests, timeMs } = this;
    return counters.table.sweep(range, timeMs) + requests.table.sweep(range, timeMs);
  }

  /**
   * Removes the counters, reservations and sessions. The request IDs stay until they expire, because
   * a retry would otherwise be executed again. A retry in a session is rejected with the session.
   */
  clear(): void {
    this.counters = this.#countersOf(undefined);
    this.sessions = new Sessions();
    this.hasReleasesPending = false;
  }

  /** Follows a change of the group's seed. `table` holds the counters and is keyed with the new one. */
  reseed(table: KeyTable): void {
    const size = this.requests.table.size + this.counters.reservationTable.size;
    if (size > 0) fail(`a new seed would drop ${size} request IDs and reservations`);
    this.counters = this.#countersOf(table);
    this.requests = new Requests(this.#group.seed, this);
  }

  #countersOf(table: KeyTable | undefined): Counters {
    const hashing = new KeyedHashing(this.#group.seed);
    const counters = table ?? new KeyTable(hashing);
    return new Counters({ counters, reservations: new KeyTable(hashing) }, this);
  }
}
