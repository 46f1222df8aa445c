import { recordEnd } from './record.ts';

/** No record starts at 0, which is `NO_RECORD`. */
const FIRST_AT = 1;
const KEPT_WORDS_MAX = 4_096;
const GROWTH = 4;
const NO_WORDS = new Int32Array(0);

/** Copies of records in one array, because an array for each costs more than its operation. */
export class RecordStack {
  /** `push` may replace it by a larger copy. */
  words = NO_WORDS;
  #end = FIRST_AT;

  /** Returns the offset of the copy in `words`. */
  push(source: Int32Array, at: number): number {
    const start = this.#end;
    const length = recordEnd(source, at) - at;
    this.#end += length;
    if (this.#end > this.words.length) {
      const larger = new Int32Array(GROWTH * start + length);
      larger.set(this.words);
      this.words = larger;
    }
    for (let n = 0; n < length; n++) this.words[start + n] = source[at + n] ?? 0;
    return start;
  }

  /** Removes the record at an offset and all later ones. By default, removes all. */
  truncate(at = FIRST_AT): void {
    this.#end = at;
    if (at === FIRST_AT && this.words.length > KEPT_WORDS_MAX) this.words = NO_WORDS;
  }
}
