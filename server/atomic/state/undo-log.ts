import { NO_RECORD } from './key-chunk.ts';
import type { RecordTable } from './key-table.ts';
import { recordEnd } from './record.ts';

/** The record that was replaced, or only its key if there was none. */
type Undo = { readonly table: RecordTable; readonly record: Int32Array; readonly existed: boolean };

/** Undoes the changes of an operation or a transaction. Outside of these, it records nothing. */
export class UndoLog {
  readonly #entries: Undo[] = [];
  #depth = 0;

  /** Starts a unit of changes, which may be nested. Pass the result to `end`. */
  begin(): number {
    this.#depth++;
    return this.#entries.length;
  }

  end(start: number, outcome: 'keep' | 'undo'): void {
    if (outcome === 'undo') {
      for (const { table, record, existed } of this.#entries.splice(start).reverse()) {
        table.find(record);
        if (existed) table.put(record);
        else table.remove();
      }
    }
    if (--this.#depth === 0) this.#entries.length = 0;
  }

  /** Call it before changing the key that `table.find(probe)` has just found at `foundAt`. */
  save(table: RecordTable, probe: Int32Array, foundAt: number): void {
    if (this.#depth === 0) return;
    const existed = foundAt !== NO_RECORD;
    const words = existed ? table.found : probe;
    const at = existed ? foundAt : 0;
    this.#entries.push({ table, record: words.slice(at, recordEnd(words, at)), existed });
  }
}
