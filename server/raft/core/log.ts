import { assert, fail } from './assert.ts';
import { entryBytes, type LogEntry } from './entry.ts';
import { LogIndex, next, Term, type LogId } from '../../../common/model/ids.ts';
import type { RecoveredLog, TermRun } from './recovered.ts';

/** The id of the entry before the first one in the log. Term 0 means that the term is unknown. */
type Boundary = LogId;

/** Limits of one append request. */
export type SliceLimits = { readonly to: LogIndex; readonly bytesMax: number };

/**
 * The core's view of the log (§5.3): the terms of all entries, run-length encoded, and the most
 * recent entries in memory. The driver fetches older entries from disk when a follower needs them.
 */
export class RaftLog {
  /** Covers `#firstIndex..#lastIndex`. Both `first` and `term` strictly increase. */
  #runs: TermRun[];
  /** Index of the first entry. Never above `#lastIndex + 1`, which means that the log is empty. */
  #firstIndex: LogIndex;
  #lastIndex: LogIndex;
  /** The entry at `#firstIndex - 1`, kept for matching after compaction (§7: lastIncluded). */
  #boundary: Boundary;
  /** The entries `#recentFirst..#lastIndex`, without gaps. Includes all that are not durable yet. */
  #recent: LogEntry[] = [];
  /** Index of `#recent[0]`. Always within `#firstIndex..#lastIndex + 1`. */
  #recentFirst: LogIndex;
  /** The sum of `entryBytes` over `#recent`. */
  #recentBytes = 0;

  constructor(recovered: RecoveredLog, snapshot: LogId | undefined) {
    this.#runs = [...recovered.termRuns];
    this.#firstIndex = recovered.firstIndex;
    this.#lastIndex = recovered.lastIndex;
    this.#recentFirst = next(recovered.lastIndex);
    const before = LogIndex(recovered.firstIndex - 1);
    const known = snapshot?.index === before ? snapshot.term : undefined;
    this.#boundary = { index: before, term: known ?? Term(0) };
  }

  firstIndex(): LogIndex {
    return this.#firstIndex;
  }

  lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  /** Returns the id of the last entry, which elections compare (§5.4.1). */
  lastId(): LogId {
    const term = this.termAt(this.#lastIndex);
    if (term === undefined) fail(`the term of the last entry ${this.#lastIndex} is unknown`);
    return { index: this.#lastIndex, term };
  }

  /** Returns the term at `index`, or undefined if the entry is compacted or beyond the log. */
  termAt(index: LogIndex): Term | undefined {
    if (index === 0) return Term(0);
    if (index === this.#boundary.index) {
      return this.#boundary.term === 0 ? undefined : this.#boundary.term;
    }
    if (index < this.#firstIndex || index > this.#lastIndex) return undefined;
    return this.#runs[this.#runPosition(index)]?.term;
  }

  /** Whether the log contains the entry `id` (figure 2, AppendEntries step 2). */
  holds(id: LogId): boolean {
    return this.termAt(id.index) === id.term;
  }

  /** Returns the last entry at or before `index` with at most `term`: the conflict hint (§5.3). */
  lastIdNotAbove(index: LogIndex, term: Term): LogId {
    const position = this.#runs.findLastIndex((run) => run.first <= index && run.term <= term);
    const run = this.#runs[position];
    if (run !== undefined) {
      const end = (this.#runs[position + 1]?.first ?? this.#lastIndex + 1) - 1;
      return { index: LogIndex(Math.min(index, end)), term: run.term };
    }
    const { index: before, term: boundaryTerm } = this.#boundary;
    const usable = before <= index && boundaryTerm <= term;
    return usable ? this.#boundary : { index: LogIndex(0), term: Term(0) };
  }

  append(entries: readonly LogEntry[]): void {
    for (const entry of entries) {
      if (entry.id.index !== this.#lastIndex + 1) {
        fail(`cannot append entry ${entry.id.index}: the log ends at ${this.#lastIndex}`);
      }
      const lastRun = this.#runs.at(-1);
      if (lastRun !== undefined && lastRun.term > entry.id.term) {
        const { index, term } = entry.id;
        fail(`cannot append entry ${index} of term ${term} after an entry of term ${lastRun.term}`);
      }
      if (lastRun?.term !== entry.id.term) {
        this.#runs.push({ first: entry.id.index, term: entry.id.term });
      }
      this.#recent.push(entry);
      this.#recentBytes += entryBytes(entry);
      this.#lastIndex = entry.id.index;
    }
  }

  /** Drops the entries at and after `index` (figure 2, AppendEntries step 3). */
  truncateFrom(index: LogIndex): void {
    assert(
      index >= this.#firstIndex && index <= this.#lastIndex,
      () => `cannot truncate at ${index}: the log holds ${this.#firstIndex}..${this.#lastIndex}`,
    );
    this.#lastIndex = LogIndex(index - 1);
    this.#runs = this.#runs.filter((run) => run.first < index);
    const kept = Math.max(0, index - this.#recentFirst);
    for (const entry of this.#recent.splice(kept)) this.#recentBytes -= entryBytes(entry);
    if (this.#recentFirst > index) this.#recentFirst = index;
  }

  /** Returns the entries `from..to` inclusive, or undefined unless all of them are in memory. */
  slice(from: LogIndex, to: LogIndex): readonly LogEntry[] | undefined {
    if (from < this.#recentFirst || to > this.#lastIndex) return undefined;
    return this.#recent.slice(from - this.#recentFirst, to - this.#recentFirst + 1);
  }

  /**
   * Returns as many entries starting at `from` as fit the limits, but at least one regardless of
   * its size. Returns undefined if `from` is no longer in memory.
   */
  batchFrom(from: LogIndex, limits: SliceLimits): readonly LogEntry[] | undefined {
    if (from < this.#recentFirst) return undefined;
    let position = from - this.#recentFirst;
    const start = position;
    const end = Math.min(limits.to, this.#lastIndex) - this.#recentFirst;
    for (let bytes = 0; position <= end; position++) {
      const entry = this.#recent[position];
      if (entry === undefined) fail(`entry ${this.#recentFirst + position} is missing from memory`);
      bytes += entryBytes(entry);
      if (bytes > limits.bytesMax && position > start) break;
    }
    return this.#recent.slice(start, position);
  }

  /** Drops the entries before `firstKept`, which a snapshot covers (§7). */
  compactTo(firstKept: LogIndex): void {
    if (firstKept <= this.#firstIndex) return;
    const before = LogIndex(firstKept - 1);
    const term = this.termAt(before);
    assert(
      term !== undefined,
      () => `cannot compact to ${firstKept}: the log holds ${this.#firstIndex}..${this.#lastIndex}`,
    );
    this.#boundary = { index: before, term };
    const kept = firstKept <= this.#lastIndex ? this.#runs.slice(this.#runPosition(firstKept)) : [];
    this.#runs = kept.map((run) => ({ ...run, first: LogIndex(Math.max(run.first, firstKept)) }));
    this.#firstIndex = firstKept;
    this.#dropRecentBefore(firstKept);
  }

  /** Empties the log; the next entry follows `boundary` (§7, InstallSnapshot step 7). */
  reset(boundary: LogId): void {
    this.#boundary = boundary;
    this.#firstIndex = next(boundary.index);
    this.#lastIndex = boundary.index;
    this.#runs = [];
    this.#recent = [];
    this.#recentBytes = 0;
    this.#recentFirst = this.#firstIndex;
  }

  /**
   * Shrinks the in-memory entries to `bytesMax` once they exceed twice that size. Only evicts
   * entries up to `index`, which must be durable and committed.
   */
  evict(index: LogIndex, bytesMax: number): void {
    if (this.#recentBytes <= 2 * bytesMax) return;
    let bytes = this.#recentBytes;
    let first = this.#recentFirst;
    for (const entry of this.#recent) {
      if (bytes <= bytesMax || entry.id.index > index) break;
      bytes -= entryBytes(entry);
      first = next(entry.id.index);
    }
    this.#dropRecentBefore(first);
  }

  #dropRecentBefore(index: LogIndex): void {
    if (index <= this.#recentFirst) return;
    for (const entry of this.#recent.splice(0, index - this.#recentFirst)) {
      this.#recentBytes -= entryBytes(entry);
    }
    this.#recentFirst = index;
  }

  /** Returns the position of the run that covers `index`, by binary search. */
  #runPosition(index: LogIndex): number {
    let low = 0;
    let high = this.#runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      const run = this.#runs[middle];
      if (run === undefined) fail(`term run ${middle} of ${this.#runs.length} is missing`);
      if (run.first <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
