import { randomUUID } from 'node:crypto';
import type { HistoryResult } from './history.ts';

/** The cost of checking a pair grows exponentially with its calls of unknown outcome. */
export const UNKNOWN_PER_PAIR_MAX = 12;

type Pair = { suffix: string; unknown: number };

/**
 * The named counters of a load, in pairs. Transactions connect only the counters of one pair, which
 * keeps the history easy to check. A pair with too many unknown outcomes is only read, and the first
 * successful read of both counters, which shows their state after the fault, replaces them.
 */
export class NamedKeys {
  readonly #firstId: bigint;
  readonly #count: number;
  readonly #prefix: string;
  readonly #pairs = new Map<number, Pair>();

  constructor(firstId: bigint, count: number, prefix = '') {
    this.#prefix = prefix;
    this.#firstId = firstId;
    this.#count = count;
  }

  /** Returns `load/ID` after the prefix, with a random suffix if the pair has been replaced. */
  nameOf(register: number): string {
    return `${this.#prefix}load/${this.#firstId + BigInt(register)}${this.#pairOf(register).suffix}`;
  }

  partnerOf(register: number): string {
    return this.nameOf(Math.min(register ^ 1, this.#count - 1));
  }

  isReadOnly(register: number): boolean {
    return this.#pairOf(register).unknown >= UNKNOWN_PER_PAIR_MAX;
  }

  /** Registers the start of a call. Returns a function that takes its result. */
  beginCall(register: number): (result: HistoryResult) => void {
    const pair = this.#pairOf(register);
    const isLastRead = this.isReadOnly(register);
    return ({ outcome }) => {
      if (outcome === 'ambiguous') pair.unknown += 1;
      if (outcome !== 'ok' || !isLastRead || pair !== this.#pairOf(register)) return;
      this.#pairs.set(register >> 1, { suffix: `/${randomUUID()}`, unknown: 0 });
    };
  }

  #pairOf(register: number): Pair {
    return this.#pairs.getOrInsert(register >> 1, { suffix: '', unknown: 0 });
  }
}
