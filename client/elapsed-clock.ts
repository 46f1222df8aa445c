/** A smaller change between the two clocks is the rounding of `Date.now`. */
const ROUNDING_MS = 2;
/** Smaller steps are routine corrections, which must not hide the last jump. */
const JUMP_MS_MIN = 50;

/**
 * Measures time by whichever clock has advanced more. The monotonic clock stops while the machine is
 * suspended, and the wall clock can be set back, so neither alone shows that a TTL has ended.
 */
export class ElapsedClock {
  /** How far the wall clock is ahead of the monotonic one. */
  #leadMs = Date.now() - performance.now();
  #missedMs = 0;
  #lastJump = { at: -Infinity, ms: 0 };

  /** Returns milliseconds that never decrease. Compare them only with others of this clock. */
  now(): number {
    const monotonic = performance.now();
    const stepMs = Date.now() - monotonic - this.#leadMs;
    if (Math.abs(stepMs) >= ROUNDING_MS) {
      this.#leadMs += stepMs;
      this.#missedMs += Math.max(0, stepMs);
      if (stepMs >= JUMP_MS_MIN) this.#lastJump = { at: monotonic + this.#missedMs, ms: stepMs };
    }
    return monotonic + this.#missedMs;
  }

  /** Returns the milliseconds of the wall clock's last forward jump, or 0 if it had none after `time`. */
  jumpMsSince(time: number): number {
    return this.#lastJump.at > time ? this.#lastJump.ms : 0;
  }
}
