import { KEY_AT, nameLength } from './record.ts';

/** The search has one bit for each byte of the infix. */
const INFIX_BYTES_MAX = 30;
const BYTE_VALUES = 256;

/** Rules out the names that lack a byte string, in one pass and without allocating (the shift-and algorithm). */
export class InfixTest {
  /** For each byte value, the positions at which the infix has it. */
  readonly #positions = new Int32Array(BYTE_VALUES);
  readonly #lastBit: number;

  /** @param infix - must not be empty. Only the end of a long one is searched for. */
  constructor(infix: string) {
    const bytes = infix.slice(-INFIX_BYTES_MAX);
    for (let index = 0; index < bytes.length; index++) {
      const byte = bytes.charCodeAt(index);
      this.#positions[byte] = (this.#positions[byte] ?? 0) | (1 << index);
    }
    this.#lastBit = 1 << (bytes.length - 1);
  }

  /** Returns true for every ID, whose digits are not stored. */
  mayMatch(words: Int32Array, at: number): boolean {
    const positions = this.#positions;
    const length = nameLength(words, at);
    // Bit N is set if the bytes so far end with the first N + 1 of the infix.
    let matched = 0;
    for (let index = 0; index < length; index++) {
      const word = words[at + KEY_AT + (index >> 2)] ?? 0;
      matched = ((matched << 1) | 1) & (positions[(word >> (8 * (index & 3))) & 0xff] ?? 0);
      if (matched >= this.#lastBit) return true;
    }
    return length === 0;
  }
}
