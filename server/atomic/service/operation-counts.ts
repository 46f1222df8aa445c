import { LAYOUTS, wordsOf } from '../../../proto/counters/operations/table.ts';
import {
  CANCELLED,
  DONE,
  MEMORY_FULL,
  MISMATCH,
  NOT_APPLIED,
  RELEASE_PENDING,
  OVERFLOW,
  REQUEST_ID_REUSED,
  REQUEST_TABLE_FULL,
  SEQUENCE_REUSED,
  SESSION_UNKNOWN,
  WINDOW_EXCEEDED,
} from '../../../proto/counters/results.ts';
import { RowReader } from '../../../proto/counters/row-reader.ts';
import type { Rows } from '../../../proto/counters/rows.ts';
import type { Failure } from '../../../proto/counters/failure.ts';

const STATUS_NAMES: ReadonlyMap<number, string> = new Map([
  [DONE, 'done'],
  [NOT_APPLIED, 'not_applied'],
  [OVERFLOW, 'overflow'],
  [MEMORY_FULL, 'memory_full'],
  [CANCELLED, 'cancelled'],
  [MISMATCH, 'mismatch'],
  [RELEASE_PENDING, 'release_pending'],
  [SESSION_UNKNOWN, 'session_expired'],
  [SEQUENCE_REUSED, 'sequence_reused'],
  [WINDOW_EXCEEDED, 'window_exceeded'],
  [REQUEST_ID_REUSED, 'request_id_reused'],
  [REQUEST_TABLE_FULL, 'request_table_full'],
]);

/** Statuses are below this number. */
const STATUSES = 16;
const CODE_MAX = Math.max(...LAYOUTS.map(({ code }) => code));

/** Counts the results and the rejections of one member's service since the process started. */
export class OperationCounts {
  readonly #counts = new Float64Array(cellOf(CODE_MAX + 1, 0));
  readonly #rejections = new Map<Failure['reason'], number>();

  /** Batches that were rejected without being proposed, by reason. */
  get rejections(): ReadonlyMap<Failure['reason'], number> {
    return this.#rejections;
  }

  record({ bytes }: Rows, statuses: Uint8Array): void {
    for (let row = new RowReader(bytes), at = 0; row.next(); at++) {
      const cell = cellOf(row.layout.code, statuses[at] ?? 0);
      this.#counts[cell] = (this.#counts[cell] ?? 0) + 1;
    }
  }

  recordRejection({ reason }: Failure, batches = 1): void {
    this.#rejections.set(reason, (this.#rejections.get(reason) ?? 0) + batches);
  }

  /** Returns the number of operations for every kind and status. */
  results(): readonly { readonly kind: string; readonly status: string; readonly count: number }[] {
    return LAYOUTS.filter(({ isPart }) => !isPart).flatMap(({ type, code }) =>
      [...STATUS_NAMES].map(([statusCode, status]) => {
        const count = this.#counts[cellOf(code, statusCode)] ?? 0;
        return { kind: wordsOf(type, '_'), status, count };
      }),
    );
  }
}

function cellOf(code: number, status: number): number {
  return code * STATUSES + status;
}
