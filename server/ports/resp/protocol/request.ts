import type { Buffer } from 'node:buffer';
import { canonicalKey } from '../../../../common/counters/operation.ts';
import { syntaxError } from './errors.ts';
import type { Int64 } from './reply.ts';

/** The memory that a parsed argument and a buffer take in addition to their content. */
export const ARGUMENT_OVERHEAD_BYTES = 32;
export const BUFFER_OVERHEAD_BYTES = 384;

const DIGIT_ZERO = 0x30;
/** A number holds every integer with this many digits. */
const SAFE_DIGITS_MAX = 15;
const INT64_LENGTH_MAX = 20;
/** The length of a script's digest. */
const WORD_BYTES_MAX = 40;
/** Longer words are not names of commands or options. */
const NAME_BYTES_MAX = 16;
/** Up to this size, joining characters is faster than a call into Node. */
const SHORT_TEXT_BYTES_MAX = 5;
const HASH_MASK = 511;
/** Recent results of `word`, and the bytes that they came from, by the hash of those. */
const WORDS = Array.from({ length: HASH_MASK + 1 }, () => '');
const WORD_BYTES = new Uint8Array(WORDS.length * WORD_BYTES_MAX);

/**
 * A command's name and arguments, as offsets into the bytes that hold them. A method that is asked for
 * a missing argument throws a syntax error. Like all text in server/ports/resp, the strings that it
 * returns are byte strings: each character is one byte, as in the `latin1` encoding.
 */
export class Request {
  readonly bytes: Buffer;
  /** The number of arguments, including the name. */
  readonly length: number;
  readonly #bounds: readonly number[];

  /** @param bounds - the start and the end of each argument. */
  constructor(bytes: Buffer, bounds: readonly number[]) {
    this.bytes = bytes;
    this.length = bounds.length / 2;
    this.#bounds = bounds;
  }

  /** The total size of the arguments. */
  get size(): number {
    let size = 0;
    for (let index = 0; index < this.length; index++) size += this.sizeOf(index);
    return size;
  }

  startOf(index: number): number {
    if (index >= this.length) throw syntaxError();
    return this.#bounds[2 * index] ?? 0;
  }

  endOf(index: number): number {
    return this.#bounds[2 * index + 1] ?? 0;
  }

  sizeOf(index: number): number {
    return this.endOf(index) - this.startOf(index);
  }

  text(index: number): string {
    const start = this.startOf(index);
    const end = this.endOf(index);
    if (end - start > SHORT_TEXT_BYTES_MAX) return this.bytes.toString('latin1', start, end);
    let text = '';
    for (let at = start; at < end; at++) text += String.fromCharCode(this.bytes[at] ?? 0);
    return text;
  }

  texts(from = 0, to = this.length, form: 'text' | 'word' = 'text'): string[] {
    const texts = new Array<string>(Math.max(0, to - from));
    for (let index = from; index < to; index++)
      texts[index - from] = form === 'text' ? this.text(index) : this.word(index);
    return texts;
  }

  /** Returns a name, an option or a digest in lowercase. One that was used recently needs no new string. */
  word(index: number): string {
    const start = this.startOf(index);
    const size = this.endOf(index) - start;
    if (size > WORD_BYTES_MAX) return this.text(index).toLowerCase();
    const { bytes } = this;
    const ends = (bytes[start] ?? 0) * 31 + (bytes[start + size - 1] ?? 0);
    const hash = (ends * 31 + (bytes[start + (size >> 1)] ?? 0) * 7 + size) & HASH_MASK;
    const knownAt = hash * WORD_BYTES_MAX;
    let equal = 0;
    while (equal < size && WORD_BYTES[knownAt + equal] === bytes[start + equal]) equal++;
    const known = WORDS[hash] ?? '';
    if (equal === size && known.length === size) return known;
    bytes.copy(WORD_BYTES, knownAt, start, start + size);
    if (size > NAME_BYTES_MAX) return (WORDS[hash] = this.text(index).toLowerCase());
    // V8 interns the name of a property, and then compares it with a literal by its address.
    const [interned = ''] = Object.keys({ [this.text(index).toLowerCase()]: true });
    return (WORDS[hash] = interned);
  }

  /** Returns the int64 whose canonical decimal form is the argument, if there is one. */
  integer(index: number): Int64 | undefined {
    const start = this.startOf(index);
    const size = this.endOf(index) - start;
    const natural = size > SAFE_DIGITS_MAX ? undefined : naturalAt(this.bytes, start, start + size);
    if (natural !== undefined) return natural;
    if (size > INT64_LENGTH_MAX) return undefined;
    const parsed = canonicalKey(this.text(index));
    return typeof parsed === 'bigint' ? parsed : undefined;
  }
}

/** Parses decimal digits without a leading zero, or returns undefined. */
export function naturalAt(bytes: Uint8Array, from: number, to: number): number | undefined {
  if (to <= from || (bytes[from] === DIGIT_ZERO && to > from + 1)) return undefined;
  let value = 0;
  for (let at = from; at < to; at++) {
    const digit = (bytes[at] ?? 0) - DIGIT_ZERO;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  return value;
}
