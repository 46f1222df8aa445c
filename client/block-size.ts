/** A block should last between these times, so that writes are rare and a crash wastes little. */
const LASTS_MS_MIN = 200;
const LASTS_MS_MAX = 1_000;
/** Lets a half-used block double, while requests that fail in quick succession grow nothing. */
const SIZE_PER_USED_MAX = 4;

/** The size of the blocks that a process takes from a counter. It follows their rate. */
export class BlockSize {
  /** What was handed out since the last request. The owner increases it. */
  used = 0;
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
    const desired = Math.min(Math.floor(this.#size), this.used * SIZE_PER_USED_MAX);
    this.#size = Math.min(max, Math.max(this.#min, desired));
    this.used = 0;
    return this.#size;
  }
}
