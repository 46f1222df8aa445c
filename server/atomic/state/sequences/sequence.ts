// One rule, which covers the keys with a prefix. A grant gives the rule a range of numbers. An add
// starts from the key's value or the rule's floor, whichever is larger, and may not pass its
// ceiling. An image is the rule as plain data, as in a snapshot.
import { supports } from '../../../../common/counters/format.ts';
import { INT64_MAX } from '../../../../common/counters/operation.ts';
import {
  ADD_TOO_LARGE,
  DONE,
  NOT_FOR_SEQUENCE,
  OVERFLOW,
  RANGE_EXHAUSTED,
} from '../../../../common/counters/results.ts';
import {
  largest,
  type RangeGrant,
  type SequenceStatus,
} from '../../../../common/counters/sequences.ts';
import { PrefixTest } from '../values/key-scan.ts';
import {
  expiryOf,
  INT64_WORDS,
  int64At,
  keyBitsOf,
  NEVER,
  recordEnd,
  setExpiry,
  setHeader,
  valueAt,
} from '../table/record.ts';

/** An earlier key with a larger value would leave the other keys of a new rule too few numbers. */
const ADOPTED_MAX = 2n ** 62n;
/** An earlier key from this value on may be a Unix time, so only an add makes it count for its rule. */
const TIMESTAMP_MIN = 10n ** 9n;

/** `openings` counts the possible losses after which the rule was closed. */
export type SequenceImage = SequenceStatus & { readonly openings: number };

/** The replicated state of one rule, which decides what its keys may do. See docs/design/service.md#sequences. */
export class Sequence {
  /** Operations change it, unlike the rest of the image. */
  highest: bigint;
  /**
   * The largest value above `highest` at which an add has lacked a range. It is not replicated, because
   * a rejected add need not reach the log. A draft's copy shares it.
   */
  readonly waiting: { value: bigint };
  #image: SequenceImage;
  readonly #test: PrefixTest;
  readonly #deltaMax: bigint;

  constructor(image: SequenceImage, waiting = { value: 0n }) {
    this.waiting = waiting;
    this.#image = image;
    this.highest = image.highest;
    this.#test = new PrefixTest(image.prefix);
    this.#deltaMax = BigInt(image.step) / 2n;
  }

  get image(): SequenceImage {
    return { ...this.#image, highest: this.highest };
  }

  get openings(): number {
    return this.#image.openings;
  }

  matches(words: Int32Array, at: number): boolean {
    return this.#test.matches(words, at);
  }

  /** Returns the value from which an add to a key with `value` starts. */
  startOf(value: bigint): bigint {
    return value > this.#image.floor ? value : this.#image.floor;
  }

  /** Whether a key with `value` is older than the rule, and too large to become a sequence. */
  excludes(value: bigint): boolean {
    return value > this.highest && value > ADOPTED_MAX;
  }

  /** Returns DONE if a key with `value` may issue the next `delta` numbers. */
  checkAdd(value: bigint, delta: bigint): number {
    const { state, ceiling } = this.#image;
    if (delta <= 0n || this.excludes(value)) return NOT_FOR_SEQUENCE;
    if (delta > this.#deltaMax) return ADD_TOO_LARGE;
    if (state === 'pending') return DONE;
    if (state === 'open' && this.startOf(value) + delta <= ceiling) return DONE;
    if (value > this.highest) this.waiting.value = largest(this.waiting.value, value);
    return ceiling === INT64_MAX ? OVERFLOW : RANGE_EXHAUSTED;
  }

  /** Records that a key has this value, which may raise `highest`. */
  reach(value: bigint): void {
    if (value > this.highest) this.highest = value;
  }

  /** Takes over an existing counter. Returns it without the TTL and the holds that could lower it, if it has any. */
  adopt(record: Int32Array, format: number): Int32Array | undefined {
    const at = valueAt(record, 0);
    const value = int64At(record, at);
    if (value > ADOPTED_MAX) return undefined;
    if (value < TIMESTAMP_MIN || !supports(format, 'administeredSequences')) this.reach(value);
    if (expiryOf(record, 0) === NEVER && recordEnd(record, 0) === at + INT64_WORDS)
      return undefined;
    setHeader(record, keyBitsOf(record, 0), INT64_WORDS);
    setExpiry(record, 0, NEVER);
    return record;
  }

  /** Returns false, and changes nothing, if this or another history may have used the range. */
  grant({ token, from, to, isRecorded }: RangeGrant): boolean {
    const image = this.#image;
    if (token !== image.token || from < image.ceiling || to <= from) return false;
    // Others may have used the numbers up to `from`, unless the range continues a recorded one of this rule.
    const isContinued = image.state === 'open' && image.isRecorded && from === image.ceiling;
    let floor = isContinued ? image.floor : from;
    // The keys of a rule that had no range yet may have been lost or deleted too.
    if (image.state === 'closed') floor = largest(floor, this.highest);
    this.#image = { ...image, state: 'open', floor, ceiling: to, isRecorded };
    this.reach(floor);
    return true;
  }

  /** Whether a number that this rule has issued may have been issued by another history too. */
  isOutdated(issued: bigint): boolean {
    return this.#image.state === 'closed' || issued <= this.#image.floor;
  }

  /** Makes the stored request IDs of this rule's adds count as reused. */
  invalidateRequests(): void {
    this.#image = { ...this.#image, openings: this.#image.openings + 1 };
  }

  /** Stops the rule until its next grant. */
  close(token = this.#image.token): void {
    this.#image = { ...this.#image, state: 'closed', token };
  }
}

/** Returns the sequence among those of a keyspace that has the key of a record. */
export function sequenceOf(
  sequences: readonly Sequence[],
  record: Int32Array,
): Sequence | undefined {
  for (const sequence of sequences) if (sequence.matches(record, 0)) return sequence;
  return undefined;
}
