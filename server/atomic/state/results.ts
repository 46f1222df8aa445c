import type { ResultColumns } from '../../../common/counters/results.ts';
import { FIELD_BYTES } from '../../../common/counters/rows.ts';
import { writeSigned, writeWord } from '../../../common/counters/words.ts';

/** The results of the operations of one log entry, in columns. */
export class Results {
  /** The statuses of common/counters/results.ts; 0 while not applied. */
  readonly statuses: Uint8Array;
  readonly values: Uint8Array;
  readonly ttls: Uint8Array;

  /** Receives the texts that gets find, if it is defined. */
  readonly texts: string[] | undefined;

  constructor(operations: number, texts?: string[]) {
    this.texts = texts;
    this.statuses = new Uint8Array(operations);
    this.values = new Uint8Array(operations * FIELD_BYTES);
    this.ttls = new Uint8Array(operations * FIELD_BYTES);
  }

  /** Sets the status and the two halves of the value of one operation. */
  set(at: number, status: number, low: number, high: number): void {
    this.statuses[at] = status;
    writeWord(this.values, at * FIELD_BYTES, low);
    writeWord(this.values, at * FIELD_BYTES + 4, high);
  }

  setTtl(at: number, ttl: number): void {
    writeSigned(this.ttls, at * FIELD_BYTES, ttl);
  }

  /** Gives all operations of a batch that was not executed the same status. */
  reject(at: number, count: number, status: number): void {
    this.statuses.fill(status, at, at + count);
    this.values.fill(0, at * FIELD_BYTES, (at + count) * FIELD_BYTES);
    this.ttls.fill(0, at * FIELD_BYTES, (at + count) * FIELD_BYTES);
  }

  /** Returns a view of `count` results. */
  columns(at: number, count: number): ResultColumns {
    if (count === this.statuses.length) {
      return { statuses: this.statuses, values: this.values, ttls: this.ttls };
    }
    const start = at * FIELD_BYTES;
    const end = (at + count) * FIELD_BYTES;
    return {
      statuses: this.statuses.subarray(at, at + count),
      values: this.values.subarray(start, end),
      ttls: this.ttls.subarray(start, end),
    };
  }
}

/** Results that are valid only until the next `take`. Allocating them costs more than an operation. */
export class ScratchResults {
  #results: Results;

  /** @param texts - see `Results.texts`. */
  constructor(texts?: string[]) {
    this.#results = new Results(0, texts);
  }

  /** Returns results with room for at least this many operations. */
  take(operations: number): Results {
    const { statuses, texts } = this.#results;
    // Setting the length would call into V8, and free the array's storage.
    while (texts !== undefined && texts.length > 0) texts.pop();
    if (statuses.length < operations) this.#results = new Results(operations, texts);
    return this.#results;
  }
}
