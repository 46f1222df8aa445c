import { LAYOUTS, wordsOf } from '../../../common/counters/operations/table.ts';
import { DONE } from '../../../common/counters/results.ts';
import { STATUS_LABELS } from '../../../common/counters/status-table.ts';
import { RowReader } from '../../../common/counters/row-reader.ts';
import type { Rows } from '../../../common/counters/rows.ts';
import type { Failure } from '../../../common/counters/failure.ts';
import { KEYSPACES_MAX } from '../../../common/model/keyspace.ts';

/** Statuses are below this number. */
const STATUSES = Math.max(...STATUS_LABELS.keys()) + 1;
const CODE_MAX = Math.max(...LAYOUTS.map(({ code }) => code));

/** Callers can name keyspaces that do not exist. Beyond this number, their counts are dropped. */
const COUNTED_KEYSPACES_MAX = 2 * KEYSPACES_MAX;

type KeyspaceCounts = {
  readonly cells: Float64Array;
  readonly rejections: Map<Failure['reason'], number>;
  scriptMs: number;
};

type ResultCount = readonly [keyspace: string, kind: string, status: string, count: number];
type RejectionCount = readonly [keyspace: string, reason: Failure['reason'], count: number];

/** Counts the results and the rejections of one member's service since the process started. */
export class OperationCounts {
  /** The rejections with EBUSY in all keyspaces. */
  busyRejections = 0;
  readonly #keyspaces = new Map<string, KeyspaceCounts>();
  readonly #exists: (keyspace: string) => boolean;

  constructor(exists: (keyspace: string) => boolean) {
    this.#exists = exists;
  }

  /** Without `statuses`, every row counts as done. */
  record(keyspace: string, { bytes }: Rows, statuses?: Uint8Array): void {
    const { cells } = this.#countsOf(keyspace);
    for (let row = new RowReader(bytes), at = 0; row.next(); at++) {
      const cell = cellOf(row.layout.code, statuses === undefined ? DONE : (statuses[at] ?? 0));
      cells[cell] = (cells[cell] ?? 0) + 1;
    }
  }

  recordRejection(keyspace: string, { reason }: Failure): void {
    const { rejections } = this.#countsOf(keyspace);
    rejections.set(reason, (rejections.get(reason) ?? 0) + 1);
    if (reason === 'EBUSY') this.busyRejections++;
  }

  recordScriptTime(keyspace: string, durationMs: number): void {
    this.#countsOf(keyspace).scriptMs += durationMs;
  }

  /** Returns the time for evaluating each keyspace's scripts and transactions. */
  scriptSeconds(): readonly (readonly [keyspace: string, seconds: number])[] {
    return Array.from(this.#keyspaces, ([name, { scriptMs }]) => [name, scriptMs / 1_000] as const);
  }

  /** Returns the number of each keyspace's operations that had this status. */
  totalsOf(status: number): ReadonlyMap<string, number> {
    const totalOf = ({ cells }: KeyspaceCounts): number =>
      LAYOUTS.reduce((sum, { code }) => sum + (cells[cellOf(code, status)] ?? 0), 0);
    return new Map(Array.from(this.#keyspaces, ([name, counts]) => [name, totalOf(counts)]));
  }

  /** Returns the numbers of operations. It omits zeros, which would be 20,000 series at most. */
  results(): readonly ResultCount[] {
    const kinds = LAYOUTS.filter(({ isPart }) => !isPart);
    return [...this.#keyspaces].flatMap(([keyspace, { cells }]) =>
      kinds.flatMap(({ type, code }) =>
        [...STATUS_LABELS].flatMap(([statusCode, status]): ResultCount[] => {
          const count = cells[cellOf(code, statusCode)] ?? 0;
          return count === 0 ? [] : [[keyspace, wordsOf(type, '_'), status, count]];
        }),
      ),
    );
  }

  /** Returns the numbers of batches that were rejected without being proposed. */
  rejections(): readonly RejectionCount[] {
    return [...this.#keyspaces].flatMap(([keyspace, { rejections }]) =>
      Array.from(rejections, ([reason, count]) => [keyspace, reason, count] as const),
    );
  }

  #countsOf(keyspace: string): KeyspaceCounts {
    const found = this.#keyspaces.get(keyspace);
    if (found !== undefined) return found;
    if (this.#keyspaces.size >= COUNTED_KEYSPACES_MAX) {
      for (const name of this.#keyspaces.keys()) {
        if (!this.#exists(name)) this.#keyspaces.delete(name);
      }
    }
    const counts = {
      cells: new Float64Array(cellOf(CODE_MAX + 1, 0)),
      rejections: new Map(),
      scriptMs: 0,
    };
    this.#keyspaces.set(keyspace, counts);
    return counts;
  }
}

function cellOf(code: number, status: number): number {
  return code * STATUSES + status;
}
