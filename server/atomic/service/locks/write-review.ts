// Ordinary writes and scripts can take locks too. Before the leader proposes them, it lowers the
// maximum in each lock request, so that the request fails if it would overtake a waiter
// (lock-queues.ts). A request is two rows: `lock` with the token, and `hold` with the key, the
// amount and the maximum.
import { arrivalAt } from '../../../../common/counters/arrivals.ts';
import type { EntryId } from '../../../../common/model/ids.ts';
import { permitsOf } from '../../../../common/counters/locks.ts';
import type { Key } from '../../../../common/counters/operation.ts';
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import { NOT_APPLIED, STILL_WAITING } from '../../../../common/counters/results.ts';
import { RowReader } from '../../../../common/counters/row-reader.ts';
import { bufferOf, sizeOf, type RowWriter } from '../../../../common/counters/row-writer.ts';
import type { Rows } from '../../../../common/counters/rows.ts';
import type { WriteCall } from '../../../../common/counters/service.ts';
import { writeSigned } from '../../../../common/counters/words.ts';
import type { Counters } from '../../state/counters.ts';
import { fingerprintOf } from '../../state/fingerprint.ts';
import { isUnlock } from '../../state/reservations/reservations.ts';
import { idOf, type KeyspaceWaiters, type LockQueue, type Place, type Waiter } from './waiters.ts';

const HOLD = OPERATIONS.hold.layout.field;

/** Bounds the work for one batch. The periodic check of the queues notices further releases. */
const LOOKUPS_MAX = 128;

type Unlock = { readonly database: number; readonly token: Key; readonly procedure: number };

type Dependencies = {
  /** Returns undefined while the keyspace has none. */
  readonly waiters: () => KeyspaceWaiters | undefined;
  readonly counters: Pick<Counters, 'describeReservation'>;
  /** Submits the grants that will succeed, after the rows of a release that is not applied yet. */
  readonly serve: (queue: LockQueue, release?: Rows) => void;
  /** Ends a waiter's rank, and its calls with a status. */
  readonly remove: (waiter: Waiter, status: number) => void;
  /** Makes a token present in its queue. Returns undefined if it cannot have that place. */
  readonly keepPlace: (place: Place, arrival: EntryId | undefined) => Waiter | undefined;
  /** Whether the token may have been unlocked since its request arrived at a member. */
  readonly isOutdated: (place: Place, arrival: EntryId | undefined) => boolean;
  readonly recordUnlock: (database: number, token: Key) => void;
  readonly now: () => number;
};

/** Whether rows lock or settle. Each of those operations has at least two rows. */
export function needsReview(rows: Rows | RowWriter): boolean {
  if (rows.count < 2) return false;
  for (const row = new RowReader(bufferOf(rows).subarray(0, sizeOf(rows))); row.next();) {
    if (row.layout.type === 'lock' || row.layout.type === 'settle') return true;
  }
  return false;
}

/** Relates a batch of writes, or a round of procedures, to the waiters of its keyspace. */
export class WriteReview {
  readonly #deps: Dependencies;
  /** The locks that the rows release, each with the rows of one release. */
  readonly #releases = new Map<LockQueue, Rows>();
  /** The waiters whose tokens may get their lock outside the queue. */
  readonly #trying = new Set<Waiter>();
  /** The waiters in `#trying` whose requests ask to keep their place in the queue. */
  readonly #placed = new Set<Waiter>();
  /** Where the rows of such waiters are among the rows that `adjust` is working on. */
  readonly #positions = new Map<Waiter, number>();
  /** The first unlock of each token; see `idOf`. */
  readonly #unlocks = new Map<string, Unlock>();
  #lookups = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /**
   * Returns the rows, or a copy in which no lock overtakes a waiter or goes to an outdated request. An
   * unlock ends its token's wait.
   *
   * @param procedure - its position in the round. A request that follows the unlock of another
   * procedure may still be older than it.
   */
  adjust(rows: Rows, arrivalOf: (position: number) => EntryId | undefined, procedure = 0): Rows {
    this.#positions.clear();
    const behindAll = withMaxima(
      rows,
      (token, hold, position) => {
        const unlock = this.#unlocks.get(idOf(hold.database, token));
        if (unlock !== undefined && unlock.procedure !== procedure) return 0;
        return this.#reviewLock(token, hold, position, arrivalOf(position));
      },
      (settle) => {
        if (isUnlock(settle))
          this.#addUnlock({ database: settle.database, token: settle.key(), procedure });
        this.#reviewRelease(settle);
      },
    );
    if (this.#positions.size === 0) return behindAll;
    // One pass over a queue serves all the rows that have a place in it.
    const queues = new Set(Array.from(this.#positions.keys(), ({ queue }) => queue));
    const maxima = new Map(
      [...queues].flatMap((queue) => [...queue.maximaInTurn(this.#positions)]),
    );
    return withMaxima(behindAll, (_token, _hold, position) => maxima.get(position));
  }

  get hasUnlocks(): boolean {
    return this.#unlocks.size > 0;
  }

  /** Denies the unlocked tokens in rows that were reviewed earlier, but enter the log later. */
  adjustOvertaken(rows: Rows): Rows {
    return withMaxima(rows, (token, { database }) =>
      this.#unlocks.has(idOf(database, token)) ? 0 : undefined,
    );
  }

  /** Returns the call with adjusted rows. Its success calls `applied`. */
  adjustCall(call: WriteCall): WriteCall {
    const { batch } = call;
    const rows = this.adjust(batch.rows, (position) => arrivalAt(call.arrivals, position));
    // A resent batch finds other waiters, so its session must compare the rows that were sent.
    const fingerprint = rows === batch.rows ? undefined : fingerprintOf(batch);
    return {
      ...call,
      batch: { ...batch, rows, fingerprint },
      succeeded: (columns, position) => {
        this.applied();
        call.succeeded(columns, position);
      },
      failed: (failure) => {
        // A rejected batch is resent, and its own unlocks must not make its locks outdated.
        this.#unlocks.clear();
        call.failed(failure);
      },
    };
  }

  /** Call it once later writes follow the rows. A grant can then share the commit of a release. */
  submitted(): void {
    for (const { database, token } of this.#unlocks.values())
      this.#deps.recordUnlock(database, token);
    for (const [queue, release] of this.#releases) this.#deps.serve(queue, release);
  }

  /** Call it once the rows are applied. */
  readonly applied = (): void => {
    const { counters, remove, serve, now } = this.#deps;
    for (const waiter of this.#trying) {
      const { token, database } = waiter.request;
      if (counters.describeReservation(token, database) !== undefined)
        remove(waiter, STILL_WAITING);
      // Its time for the next call counts from this response.
      else if (this.#placed.has(waiter)) waiter.seenAt = now();
    }
    for (const queue of this.#releases.keys()) serve(queue);
  };

  /** Returns the maximum of a lock's `hold` behind all waiters, or undefined to leave it unchanged. */
  #reviewLock(
    token: string,
    hold: RowReader,
    position: number,
    arrival: EntryId | undefined,
  ): number | undefined {
    const { waiters, isOutdated, keepPlace } = this.#deps;
    const { database } = hold;
    const max = Number(hold.int64(HOLD.max));
    const permits = permitsOf({ amount: Number(hold.int64(HOLD.amount)), max });
    const place = { name: String(hold.key()), token, permits, database };
    if (isOutdated(place, arrival)) return 0;
    const behindAll = waiters()?.queues.get(idOf(database, place.name))?.maxBehindWaiters(max);
    const own = hold.ttlMs === undefined ? undefined : keepPlace(place, arrival);
    if (own !== undefined) this.#placed.add(own);
    const waiter = waiters()?.tokens.get(idOf(database, token));
    if (waiter !== undefined) this.#trying.add(waiter);
    if (own !== undefined) this.#positions.set(own, position);
    return behindAll;
  }

  #addUnlock(unlock: Unlock): void {
    const id = idOf(unlock.database, unlock.token);
    if (!this.#unlocks.has(id)) this.#unlocks.set(id, unlock);
  }

  #reviewRelease(row: RowReader): void {
    const { counters, remove } = this.#deps;
    const { database, startAt, endAt, parts } = row;
    const token = row.key();
    const waiters = this.#deps.waiters();
    if (waiters === undefined) return;
    const waiter = waiters.tokens.get(idOf(database, token));
    if (waiter !== undefined) remove(waiter, NOT_APPLIED);
    if (parts > 1 || this.#lookups++ >= LOOKUPS_MAX) return;
    const [hold] = counters.describeReservation(token, database)?.holds ?? [];
    const queue = hold && waiters.queues.get(idOf(database, hold.name));
    const part = new RowReader(row.bytes.subarray(endAt));
    if (queue === undefined || !part.next()) return;
    const bytes = new Uint8Array(row.bytes.subarray(startAt, endAt + part.endAt));
    this.#releases.set(queue, { bytes, count: 2, hasAbsoluteTimes: false });
  }
}

/** Returns a copy of the rows in which every lock counts as taken. */
export function withLocksDenied(rows: Rows): Rows {
  return withMaxima(rows, () => 0);
}

/** Visits locks and settlements in order. Returns the rows, or a copy with the maxima from `maxOf`. */
function withMaxima(
  rows: Rows,
  maxOf: (token: string, hold: RowReader, position: number) => number | undefined,
  onSettle?: (settle: RowReader) => void,
): Rows {
  let bytes: Uint8Array | undefined;
  for (let row = new RowReader(rows.bytes), position = 0; row.next(); position++) {
    if (row.layout.type === 'settle') onSettle?.(row);
    if (row.layout.type !== 'lock') continue;
    const token = String(row.key());
    row.next();
    const max = maxOf(token, row, position++);
    if (max === undefined) continue;
    bytes ??= new Uint8Array(rows.bytes);
    writeSigned(bytes, row.offsetOf(HOLD.max), max);
  }
  return bytes === undefined ? rows : { ...rows, bytes };
}
