// The part of each counter that reservations hold, so that a list can report spent amounts without
// searching the reservations. The sums follow from the reservations, so they are neither stored nor
// replicated, and exist in every data format.
import type { Hashing } from '../table/hashing.ts';
import { NO_RECORD } from '../table/key-chunk.ts';
import { KeyTable } from '../table/key-table.ts';
import {
  ID_RECORD_WORDS,
  INT64_WORDS,
  int64At,
  KEY_AT,
  setHeader,
  setNumber,
} from '../table/record.ts';
import { AMOUNT_AT, GENERATION_AT, holdsOf, isGrant } from './reservation-record.ts';

const SUM_AT = KEY_AT + INT64_WORDS;
const TWO_32 = 2 ** 32;
/** 2^32 divided by the golden ratio, whose multiples spread evenly. */
const SPREAD = 0x9e3779b9;
/** The server counts the generations up, so no caller can choose ones that collide. */
const BY_GENERATION: Hashing = { ofKey: (words, at) => Math.imul(words[at + KEY_AT] ?? 0, SPREAD) };

/** Has a record for each counter with holds. Its key is the counter's generation. */
export class HeldSums {
  readonly table = new KeyTable(BY_GENERATION);
  readonly #record = new Int32Array(ID_RECORD_WORDS);

  /** @param reservations - an empty table, whose changes the sums then follow. */
  constructor(reservations: KeyTable) {
    setHeader(this.#record, 0, INT64_WORDS);
    reservations.onChange = (words, at, sign) => {
      if (isGrant(words, at)) return;
      for (const hold of holdsOf(words, at)) this.#count(words, hold, sign);
    };
  }

  /** Returns the sum of the holds on the counter that has a generation, modulo 2^64. */
  of(generation: number): bigint {
    setNumber(this.#record, KEY_AT, generation);
    const at = this.table.find(this.#record);
    return at === NO_RECORD ? 0n : BigInt.asUintN(64, int64At(this.table.found, at + SUM_AT));
  }

  /** Adds or subtracts one hold. It calculates in words, because a bigint would allocate. */
  #count(words: Int32Array, hold: number, sign: 1 | -1): void {
    const { table } = this;
    const record = this.#record;
    record[KEY_AT] = words[hold + GENERATION_AT] ?? 0;
    record[KEY_AT + 1] = words[hold + GENERATION_AT + 1] ?? 0;
    const at = table.find(record);
    let low = sign * ((words[hold + AMOUNT_AT] ?? 0) >>> 0);
    let high = sign * (words[hold + AMOUNT_AT + 1] ?? 0);
    if (at !== NO_RECORD) {
      low += (table.found[at + SUM_AT] ?? 0) >>> 0;
      high += table.found[at + SUM_AT + 1] ?? 0;
    }
    record[SUM_AT] = low;
    record[SUM_AT + 1] = high + Math.floor(low / TWO_32);
    if (record[SUM_AT] === 0 && record[SUM_AT + 1] === 0) table.remove();
    else table.put(record);
  }
}
