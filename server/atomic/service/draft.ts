import { Buffer } from 'node:buffer';
import { randomUUID } from 'node:crypto';
import type { Key, RowOperation } from '../../../proto/counters/operation.ts';
import { MEMORY_FULL, resultAt, type Result } from '../../../proto/counters/results.ts';
import { RowReader } from '../../../proto/counters/row-reader.ts';
import { encodeRows } from '../../../proto/counters/row-writer.ts';
import type { Rows } from '../../../proto/counters/rows.ts';
import type { AtomicState } from '../state/atomic-state.ts';
import { Counters } from '../state/counters.ts';
import type { KeyVersions } from '../state/key-versions.ts';
import { Results } from '../state/results.ts';
import { TableOverlay } from '../state/table-overlay.ts';
import { withRelativeTimes } from './absolute-times.ts';

const PROCESS_ID = randomUUID().slice(-12);
let versionsDrawn = 0;

/** The instant at which procedures are evaluated, in milliseconds. */
export type DraftTime = {
  /** Group time. */
  readonly timeMs: number;
  /** Unix time on the leader's clock. */
  readonly wallTimeMs: number;
};

/** Operations that have changed the draft, with its mark and that of its table after them. */
type Write = { readonly rows: Rows; readonly mark: number; readonly tableMark: number };

/**
 * The counters at one instant, with changes that are not in the log yet. It is valid only within
 * the event loop turn that created it.
 */
export class Draft implements DraftTime {
  readonly timeMs: number;
  readonly wallTimeMs: number;
  /** Whether an operation has exceeded the memory budget. */
  wasFull = false;
  readonly #appliedTimeMs: number;
  readonly #versions: KeyVersions;
  readonly #counters: Counters<TableOverlay>;
  readonly #writes: Write[] = [];
  #results = new Results(1);

  constructor(state: Pick<AtomicState, 'counters' | 'settings' | 'timeMs'>, time: DraftTime) {
    const { timeMs, wallTimeMs } = time;
    const { table, versions } = state.counters;
    this.timeMs = timeMs;
    this.wallTimeMs = wallTimeMs;
    this.#appliedTimeMs = state.timeMs;
    this.#versions = versions;
    const overlay = new TableOverlay(table, timeMs);
    this.#counters = new Counters(overlay, { timeMs, settings: state.settings });
  }

  /** The size of the writes so far in bytes, for `rollBack` and `writesBetween`. */
  get mark(): number {
    return this.#writes.at(-1)?.mark ?? 0;
  }

  /** Whether something was read as expired that the applied state still has; see ADR 11. */
  get needsStamp(): boolean {
    return this.#counters.table.lastExpiryMs > this.#appliedTimeMs;
  }

  /** Executes valid operations as the state machine would. */
  execute(operations: readonly RowOperation[]): Result[] {
    const rows = withRelativeTimes(encodeRows(operations), this.wallTimeMs);
    if (this.#results.statuses.length < rows.count) this.#results = new Results(rows.count);
    const { changes } = this.#counters;
    this.#counters.execute(new RowReader(rows.bytes), rows.count, this.#results, 0);
    if (this.#counters.changes !== changes) {
      const mark = this.mark + rows.bytes.length;
      this.#writes.push({ rows, mark, tableMark: this.#counters.table.mark });
    }
    const results = operations.map((_, at) => resultAt(this.#results, at));
    this.wasFull ||= results.some(({ status }) => status === MEMORY_FULL);
    return results;
  }

  /** Returns a word that changes when the key is written or expires, and differs at other members. */
  versionOf(key: Key): string {
    const exists = this.execute([{ type: 'get', key }])[0]?.exists;
    const { isChanged, position } = this.#counters.table;
    const unused = `${PROCESS_ID}.${++versionsDrawn}`;
    const version = isChanged ? unused : this.#versions.versionAt(position, unused);
    return exists === true ? version : `${version}.absent`;
  }

  /** Undoes everything since `mark`, including an operation that was interrupted. */
  rollBack(mark: number): void {
    while (this.mark > mark) this.#writes.pop();
    this.#counters.table.rollBack(this.#writes.at(-1)?.tableMark ?? 0);
  }

  /** Returns the writes between two marks. At `timeMs`, the state machine repeats their effects. */
  writesBetween(from: number, to: number): Rows {
    const writes = this.#writes.filter(({ mark }) => mark > from && mark <= to);
    return {
      bytes: Buffer.concat(writes.map(({ rows }) => rows.bytes)),
      count: writes.reduce((count, { rows }) => count + rows.count, 0),
    };
  }
}
