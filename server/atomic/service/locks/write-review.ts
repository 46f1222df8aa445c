import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import { NOT_APPLIED, STILL_WAITING } from '../../../../common/counters/results.ts';
import { RowReader } from '../../../../common/counters/row-reader.ts';
import type { Rows } from '../../../../common/counters/rows.ts';
import type { WriteCall } from '../../../../common/counters/service.ts';
import { writeSigned } from '../../../../common/counters/words.ts';
import type { Counters } from '../../state/counters.ts';
import { fingerprintOf } from '../../state/fingerprint.ts';
import { idOf, type KeyspaceWaiters, type LockQueue, type Waiter } from './waiters.ts';

const HOLD = OPERATIONS.hold.layout.field;

/** Bounds the work for one batch. The periodic check of the queues notices further releases. */
const LOOKUPS_MAX = 128;

type Dependencies = {
  readonly waiters: KeyspaceWaiters;
  readonly counters: Pick<Counters, 'describeReservation'>;
  /** Submits the grants that will succeed, after the rows of a release that is not applied yet. */
  readonly serve: (queue: LockQueue, release?: Rows) => void;
  /** Ends a waiter's rank, and its calls with a status. */
  readonly remove: (waiter: Waiter, status: number) => void;
};

/** Relates a batch of writes, or a round of procedures, to the waiters of its keyspace. */
export class WriteReview {
  readonly #deps: Dependencies;
  /** The locks that the rows release, each with the rows of one release. */
  readonly #releases = new Map<LockQueue, Rows>();
  /** The waiters whose tokens may get their lock outside the queue. */
  readonly #trying = new Set<Waiter>();
  #lookups = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Returns the rows, or a copy in which no lock overtakes a waiter. An unlock ends its token's wait. */
  readonly adjust = (rows: Rows): Rows => {
    const { tokens, queues } = this.#deps.waiters;
    let bytes: Uint8Array | undefined;
    for (const row = new RowReader(rows.bytes); row.next();) {
      if (row.layout.type === 'settle') this.#reviewRelease(row);
      if (row.layout.type !== 'lock') continue;
      const waiter = tokens.get(idOf(row.database, row.key()));
      if (waiter !== undefined) this.#trying.add(waiter);
      row.next();
      const queue = queues.get(idOf(row.database, row.key()));
      if (queue === undefined) continue;
      bytes ??= new Uint8Array(rows.bytes);
      writeSigned(
        bytes,
        row.offsetOf(HOLD.max),
        queue.maxBehindWaiters(Number(row.int64(HOLD.max))),
      );
    }
    return bytes === undefined ? rows : { ...rows, bytes };
  };

  /** Returns the call with adjusted rows. Its success calls `applied`. */
  adjustCall(call: WriteCall): WriteCall {
    const { batch } = call;
    const rows = this.adjust(batch.rows);
    // A resent batch finds other waiters, so its session must compare the rows that were sent.
    const fingerprint = rows === batch.rows ? undefined : fingerprintOf(batch);
    return {
      ...call,
      batch: { ...batch, rows, fingerprint },
      succeeded: (columns, position) => {
        this.applied();
        call.succeeded(columns, position);
      },
    };
  }

  /** Call it once later writes follow the rows. A grant can then share the commit of a release. */
  submitted(): void {
    for (const [queue, release] of this.#releases) this.#deps.serve(queue, release);
  }

  /** Call it once the rows are applied. */
  readonly applied = (): void => {
    const { counters, remove, serve } = this.#deps;
    for (const waiter of this.#trying) {
      const { token, database } = waiter.request;
      if (counters.describeReservation(token, database) !== undefined)
        remove(waiter, STILL_WAITING);
    }
    for (const queue of this.#releases.keys()) serve(queue);
  };

  #reviewRelease(row: RowReader): void {
    const { waiters, counters, remove } = this.#deps;
    const { database, startAt, parts } = row;
    const token = row.key();
    const waiter = waiters.tokens.get(idOf(database, token));
    if (waiter !== undefined) remove(waiter, NOT_APPLIED);
    if (parts > 1 || this.#lookups++ >= LOOKUPS_MAX) return;
    const [hold] = counters.describeReservation(token, database)?.holds ?? [];
    const queue = hold && waiters.queues.get(idOf(database, hold.name));
    if (queue === undefined || !row.next()) return;
    const bytes = new Uint8Array(row.bytes.subarray(startAt, row.endAt));
    this.#releases.set(queue, { bytes, count: 2, hasAbsoluteTimes: false });
  }
}
