import { fail } from '../../core/assert.ts';
import type { LogEntry } from '../../core/entry.ts';
import { LogIndex } from '../../../../common/model/ids.ts';
import { decodeRecords, recordOf, recordsOf } from '../../encoding/record.ts';
import { RaftError } from '../../../../common/model/error.ts';
import type { FileHandle } from '../fs/file-system.ts';
import type { LogRange } from './log-storage.ts';

/** braft's name of a closed segment. */
export function closedName(first: LogIndex, last: LogIndex): string {
  return `log_${padded(first)}_${padded(last)}`;
}

/** braft's name of the open segment. */
export function openName(first: LogIndex): string {
  return `log_inprogress_${padded(first)}`;
}

/** First and, if closed, last index of a segment file; undefined for any other name. */
export function parseSegmentName(
  name: string,
): { readonly first: LogIndex; readonly last: LogIndex | undefined } | undefined {
  const open = /^log_inprogress_(\d{20})$/.exec(name);
  if (open !== null) return { first: LogIndex(Number(open[1])), last: undefined };
  const closed = /^log_(\d{20})_(\d{20})$/.exec(name);
  if (closed === null) return undefined;
  return { first: LogIndex(Number(closed[1])), last: LogIndex(Number(closed[2])) };
}

/** One file of the log: consecutive records from `first` on (braft Segment). */
export class Segment {
  readonly first: LogIndex;
  readonly file: FileHandle;
  /** Where each record starts, in order. */
  readonly #offsets: number[];
  /** The offset at which the next record is written. */
  #end: number;
  /** The size of the file. Writes within it allocate no blocks. */
  #size: number;

  constructor(
    first: LogIndex,
    file: FileHandle,
    found: { offsets: number[]; end: number; size: number },
  ) {
    this.first = first;
    this.file = file;
    this.#offsets = found.offsets;
    this.#end = found.end;
    this.#size = found.size;
  }

  lastIndex(): LogIndex {
    return LogIndex(this.first + this.#offsets.length - 1);
  }

  bytes(): number {
    return this.#end;
  }

  /** The preallocated bytes after the last record. */
  unusedBytes(): number {
    return Math.max(0, this.#size - this.#end);
  }

  /** Frees the bytes after the last record. Durable after the next sync of the file. */
  async trim(): Promise<void> {
    this.#size = this.#end;
    await this.file.truncate(this.#end);
  }

  /** Writes records into the page cache; durable after the next sync of the file. */
  append(entries: readonly LogEntry[]): void {
    let end = this.#end;
    for (const entry of entries) {
      if (entry.id.index !== this.lastIndex() + 1) {
        fail(`cannot append entry ${entry.id.index}: the segment ends at ${this.lastIndex()}`);
      }
      this.#offsets.push(end);
      end += recordOf(entry).length;
    }
    this.file.writeNow(recordsOf(entries), this.#end);
    this.#end = end;
  }

  /**
   * Reads the entries `from`..`to` of this segment: at least one, at most about `bytesMax` bytes.
   */
  read({ from, to, bytesMax, dataOnly }: LogRange): LogEntry[] {
    const start = this.#offsetOf(from);
    let last = to > from && this.#offsetOf(LogIndex(to + 1)) - start <= bytesMax ? to : from;
    while (last < to && this.#offsetOf(LogIndex(last + 2)) - start <= bytesMax) {
      last = LogIndex(last + 1);
    }
    const bytes = new Uint8Array(this.#offsetOf(LogIndex(last + 1)) - start);
    const count = this.file.readNow(bytes, start);
    const entries = decodeRecords(bytes, from, dataOnly);
    if (count === bytes.length && entries.length === last - from + 1) return entries;
    const text = `cannot read entries ${from} to ${last}: the segment changed after it was written`;
    throw new RaftError('EIO', text);
  }

  /** Locates the records from `from` on: at least one, and at most `bytesMax` bytes otherwise. */
  extent(
    from: LogIndex,
    bytesMax: number,
  ): { readonly start: number; readonly length: number; readonly last: LogIndex } {
    const start = this.#offsetOf(from);
    let last = from;
    while (last < this.lastIndex() && this.#offsetOf(LogIndex(last + 2)) - start <= bytesMax) {
      last = LogIndex(last + 1);
    }
    return { start, length: this.#offsetOf(LogIndex(last + 1)) - start, last };
  }

  /** Removes the records from `index` on and overwrites them with zeros. Durable after a sync. */
  truncateFrom(index: LogIndex): void {
    const offset = this.#offsetOf(index);
    this.file.writeNow(new Uint8Array(this.#end - offset), offset);
    this.#offsets.length = index - this.first;
    this.#end = offset;
  }

  #offsetOf(index: LogIndex): number {
    if (index > this.lastIndex()) return this.#end;
    const offset = this.#offsets[index - this.first];
    if (offset === undefined)
      fail(`entry ${index} precedes the segment, which starts at ${this.first}`);
    return offset;
  }
}

function padded(index: LogIndex): string {
  return String(index).padStart(20, '0');
}
