import type { LogEntry } from '../core/entry.ts';
import type { LogId, LogIndex, Term } from '../../../common/model/ids.ts';
import { assert } from '../core/assert.ts';
import type { ApplyIterator } from './state-machine.ts';

type DataEntry = Extract<LogEntry, { kind: 'data' }>;

/** Iterates over one batch of data entries (braft IteratorImpl). */
export class EntryIterator<Context> implements ApplyIterator<Context> {
  readonly #entries: readonly DataEntry[];
  readonly #contextAt: (id: LogId) => Context | undefined;
  #position = 0;
  #rollback: { readonly first: LogIndex; readonly reason: string } | undefined;

  constructor(entries: readonly DataEntry[], contextAt: (id: LogId) => Context | undefined) {
    this.#entries = entries;
    this.#contextAt = contextAt;
  }

  valid(): boolean {
    return this.#position < this.#entries.length && this.#rollback === undefined;
  }

  next(): void {
    if (this.valid()) this.#position++;
  }

  index(): LogIndex {
    return this.#current().id.index;
  }

  term(): Term {
    return this.#current().id.term;
  }

  data(): Uint8Array {
    return this.#current().data;
  }

  context(): Context | undefined {
    return this.#contextAt(this.#current().id);
  }

  setErrorAndRollback(entries: number, reason: string): void {
    assert(entries > 0, `cannot roll back ${entries} entries: the count must be positive`);
    // At the end of the batch there is no current entry, so count from the last one.
    const first = Math.max(0, Math.min(this.#position + 1, this.#entries.length) - entries);
    const entry = this.#entries[first];
    assert(entry !== undefined, 'cannot roll back: the batch is empty');
    this.#rollback = { first: entry.id.index, reason };
  }

  /** The first entry that was rolled back, if the state machine reported an error. */
  rollback(): { readonly first: LogIndex; readonly reason: string } | undefined {
    return this.#rollback;
  }

  #current(): DataEntry {
    const entry = this.#entries[this.#position];
    assert(entry !== undefined, 'the iterator is past the last entry; check valid() first');
    return entry;
  }
}
