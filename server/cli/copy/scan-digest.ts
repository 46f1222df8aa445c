import { hash } from 'node:crypto';
import { contentOf, type Value } from './store.ts';

/** An interval spans 0.3 % of its distance from the start, so 100 years have about 10,000. */
const INTERVALS_PER_DOUBLING = 256;

/**
 * Summarizes one scan of one server in bounded memory, whatever the order of its keys. It has a sum of
 * hashes for each interval of expiry times, so that a comparison can leave out the expired keys.
 */
export class ScanDigest {
  readonly #startMs: number;
  readonly #sums = new Map<number, bigint>();

  /** @param startMs - the server's time before the first scan. */
  constructor(startMs: number) {
    this.#startMs = startMs;
  }

  add(database: number, key: string, value: Value): void {
    const expiresAt = value.expiry?.at ?? Infinity;
    const digest = hash(
      'sha256',
      `${database} ${expiresAt} ${key.length} ${key}${contentOf(value)}`,
    );
    const interval = this.#intervalOf(expiresAt);
    this.#sums.set(interval, (this.#sums.get(interval) ?? 0n) + BigInt(`0x${digest}`));
  }

  /** Returns a digest of the keys that expire after a time on the server's clock, or never. */
  after(timeMs: number): bigint {
    const current = this.#intervalOf(timeMs);
    let total = 0n;
    for (const [interval, sum] of this.#sums) if (interval > current) total += sum;
    return total;
  }

  #intervalOf(timeMs: number): number {
    return Math.floor(INTERVALS_PER_DOUBLING * Math.log2(Math.max(1, timeMs - this.#startMs)));
  }
}
