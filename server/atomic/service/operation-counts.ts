import {
  CANCELLED,
  DONE,
  MEMORY_FULL,
  NOT_APPLIED,
  OVERFLOW,
  REQUEST_ID_REUSED,
  REQUEST_TABLE_FULL,
  SEQUENCE_REUSED,
  SESSION_UNKNOWN,
  WINDOW_EXCEEDED,
} from '../../../proto/counters/results.ts';
import { RowReader } from '../../../proto/counters/row-reader.ts';
import {
  ADD,
  COMPARE_EXCHANGE,
  COUNT,
  DELETE,
  EXCHANGE,
  EXPIRE,
  GET,
  type OperationKind,
  type Rows,
} from '../../../proto/counters/rows.ts';
import type { Failure } from '../../../proto/counters/failure.ts';

const KIND_NAMES: Readonly<Record<OperationKind, string>> = {
  [GET]: 'get',
  [EXCHANGE]: 'exchange',
  [COMPARE_EXCHANGE]: 'compare_exchange',
  [ADD]: 'add',
  [DELETE]: 'delete',
  [EXPIRE]: 'expire',
  [COUNT]: 'count',
};

const STATUS_NAMES: ReadonlyMap<number, string> = new Map([
  [DONE, 'done'],
  [NOT_APPLIED, 'not_applied'],
  [OVERFLOW, 'overflow'],
  [MEMORY_FULL, 'memory_full'],
  [CANCELLED, 'cancelled'],
  [SESSION_UNKNOWN, 'session_expired'],
  [SEQUENCE_REUSED, 'sequence_reused'],
  [WINDOW_EXCEEDED, 'window_exceeded'],
  [REQUEST_ID_REUSED, 'request_id_reused'],
  [REQUEST_TABLE_FULL, 'request_table_full'],
]);

/** Kinds and statuses are below this number. */
const CODES = 16;

/** Counts the results and the rejections of one member's service since the process started. */
export class OperationCounts {
  readonly #counts = new Float64Array(CODES * CODES);
  readonly #rejections = new Map<Failure['reason'], number>();

  /** Batches that were rejected without being proposed, by reason. */
  get rejections(): ReadonlyMap<Failure['reason'], number> {
    return this.#rejections;
  }

  recordReads(operations: number): void {
    this.#add(GET * CODES + DONE, operations);
  }

  recordWrites({ bytes }: Rows, statuses: Uint8Array): void {
    const row = new RowReader(bytes);
    for (let at = 0; row.next(); at++) this.#add(row.kind * CODES + (statuses[at] ?? 0), 1);
  }

  recordRejection({ reason }: Failure, batches = 1): void {
    this.#rejections.set(reason, (this.#rejections.get(reason) ?? 0) + batches);
  }

  /** Returns the number of operations for every kind and status. */
  results(): readonly { readonly kind: string; readonly status: string; readonly count: number }[] {
    return Object.entries(KIND_NAMES).flatMap(([code, kind]) =>
      [...STATUS_NAMES].map(([statusCode, status]) => {
        return { kind, status, count: this.#counts[Number(code) * CODES + statusCode] ?? 0 };
      }),
    );
  }

  #add(cell: number, operations: number): void {
    this.#counts[cell] = (this.#counts[cell] ?? 0) + operations;
  }
}
