import { randomUUID } from 'node:crypto';
import type { Key, RowOperation } from '../../../proto/counters/operation.ts';
import { MEMORY_FULL, resultAt, type Result } from '../../../proto/counters/results.ts';
import { RowReader } from '../../../proto/counters/row-reader.ts';
import { encodeRows } from '../../../proto/counters/row-writer.ts';
import { REPLACE_TTL, type Rows } from '../../../proto/counters/rows.ts';
import type { AtomicState } from '../state/atomic-state.ts';
import type { KeyVersions } from '../state/key-versions.ts';
import { Counters } from '../state/counters.ts';
import { NEVER, expiryOf, int64At, isExpired, keyText, valueAt } from '../state/record.ts';
import { Results } from '../state/results.ts';
import { RECORD_AT, TableOverlay } from '../state/table-overlay.ts';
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
  readonly #overlay: TableOverlay;
  readonly #counters: Counters<TableOverlay>;
  #results = new Results(1);

  constructor(state: Pick<AtomicState, 'counters' | 'settings' | 'timeMs'>, time: DraftTime) {
    const { timeMs, wallTimeMs } = time;
    this.timeMs = timeMs;
    this.wallTimeMs = wallTimeMs;
    this.#appliedTimeMs = state.timeMs;
    this.#versions = state.counters.versions;
    this.#overlay = new TableOverlay(state.counters.table, timeMs);
    this.#counters = new Counters(this.#overlay, { timeMs, settings: state.settings });
  }

  /** The number of changes so far, for `rollBack` and `writesBetween`. */
  get mark(): number {
    return this.#overlay.mark;
  }

  /** Whether a key was read as expired that the applied state still has; see ADR 11. */
  get needsStamp(): boolean {
    return this.#overlay.lastExpiryMs > this.#appliedTimeMs;
  }

  /** Executes valid operations as the state machine would. */
  execute(operations: readonly RowOperation[]): Result[] {
    const { bytes, count } = withRelativeTimes(encodeRows(operations), this.wallTimeMs);
    if (this.#results.statuses.length < count) this.#results = new Results(count);
    this.#counters.execute(new RowReader(bytes), count, this.#results, 0);
    const results = operations.map((_, at) => resultAt(this.#results, at));
    this.wasFull ||= results.some(({ status }) => status === MEMORY_FULL);
    return results;
  }

  /** Returns a word that changes when the key is written or expires, and differs at other members. */
  versionOf(key: Key): string {
    const exists = this.execute([{ type: 'get', key }])[0]?.exists;
    const { isChanged, position } = this.#overlay;
    const unused = `${PROCESS_ID}.${++versionsDrawn}`;
    const version = isChanged ? unused : this.#versions.versionAt(position, unused);
    return exists === true ? version : `${version}.absent`;
  }

  rollBack(mark: number): void {
    this.#overlay.rollBack(mark);
  }

  /** Returns one operation for each key that changed between two marks, to apply at `timeMs`. */
  writesBetween(from: number, to: number): Rows {
    const deletes: RowOperation[] = [];
    const exchanges: RowOperation[] = [];
    for (const { words, isRemoval } of this.#overlay.changesBetween(from, to)) {
      const key = keyText(words, RECORD_AT);
      const expiresAt = expiryOf(words, RECORD_AT);
      if (isRemoval || isExpired(expiresAt, this.timeMs)) {
        deletes.push({ type: 'delete', key });
        continue;
      }
      const value = int64At(words, valueAt(words, RECORD_AT));
      const ttlMs = expiresAt === NEVER ? undefined : expiresAt - this.timeMs;
      exchanges.push({ type: 'exchange', key, value, ttlMs, modifiers: REPLACE_TTL });
    }
    // The new keys may need the memory of the deleted ones.
    return encodeRows([...deletes, ...exchanges]);
  }
}
