import { NO_RECORD } from './key-chunk.ts';
import type { RecordTable } from './key-table.ts';
import { RecordStack } from './record-stack.ts';

/** The offset of the record that was replaced, or only its key if there was none. */
type Undo = { readonly table: RecordTable; readonly at: number; readonly existed: boolean };

/** Undoes the changes of an operation or a transaction. Outside of these, it records nothing. */
export class UndoLog {
  readonly #entries: Undo[] = [];
  readonly #records = new RecordStack();
  #depth = 0;

  /** Starts a unit of changes, which may be nested. Pass the result to `end`. */
  begin(): number {
    this.#depth++;
    return this.#entries.length;
  }

  end(start: number, outcome: 'keep' | 'undo'): void {
    if (outcome === 'undo') {
      for (const { table, at, existed } of this.#entries.splice(start).reverse()) {
        table.find(this.#records.words, at);
        if (existed) table.put(this.#records.words, at);
        else table.remove();
      }
    }
    if (--this.#depth > 0) return;
    while (this.#entries.length > 0) this.#entries.pop();
    this.#records.truncate();
  }

  /** Call it before changing the key that `table.find(probe)` has just found at `foundAt`. */
  save(table: RecordTable, probe: Int32Array, foundAt: number): void {
    if (this.#depth === 0) return;
    const existed = foundAt !== NO_RECORD;
    const at = existed ? this.#records.push(table.found, foundAt) : this.#records.push(probe, 0);
    this.#entries.push({ table, at, existed });
  }
}
