/** A block should last between these times, so that writes are rare and a crash wastes little. */
const LASTS_MS_MIN = 200;
const LASTS_MS_MAX = 1_000;

/** The size of the blocks that a process takes from a counter. It follows their rate. */
export class BlockSize {
  readonly #min: number;
  #size: number;
  #takenAt = -Infinity;

  constructor(min: number) {
    this.#min = this.#size = min;
  }

  /** Returns the size of a block that is requested now: at most `max`, even below the minimum. */
  next(max: number): number {
    const now = performance.now();
    const lastedMs = now - this.#takenAt;
    this.#takenAt = now;
    if (lastedMs < LASTS_MS_MIN) this.#size *= 2;
    else if (lastedMs > LASTS_MS_MAX) this.#size *= LASTS_MS_MIN / lastedMs;
    this.#size = Math.min(max, Math.max(this.#min, Math.floor(this.#size)));
    return this.#size;
  }
}
