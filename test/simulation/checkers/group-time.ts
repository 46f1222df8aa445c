import { check } from './violation.ts';

const RULE = 'group time';
/** Stamps are whole milliseconds. */
const ROUNDING_MS = 1;

/** The real time of the simulation, and the fraction by which a server's clock may be faster. */
export type RealTime = { readonly now: () => number; readonly clockRateError: number };

/**
 * Checks that group time never decreases, and that since any write it has advanced no more than
 * real time has since the client began that write. Keys and request IDs expire by group time, so
 * this also shows that they never expire early.
 */
export class GroupTime {
  readonly #real: RealTime;
  #stampMs = 0;
  /** The smallest difference so far between a write's stamp and the start of its call. */
  #leadMaxMs = 0;

  constructor(real: RealTime) {
    this.#real = real;
  }

  /** Checks the stamp of the entry at `index`, which has just been committed. */
  stamped(index: number, stampMs: number): void {
    const previous = this.#stampMs;
    check(
      stampMs >= previous,
      RULE,
      () => `the stamp at ${index} is ${stampMs}, after ${previous}`,
    );
    this.#stampMs = stampMs;
    const aheadMs = this.#leadOver(this.#real.now()) - this.#leadMaxMs;
    check(
      aheadMs <= ROUNDING_MS,
      RULE,
      () => `the stamp at ${index} is ${aheadMs.toFixed(1)} ms ahead, so keys may expire early`,
    );
  }

  /** Records that the latest stamp belongs to a write whose call began at `calledAtMs`. */
  wasCalledAt(calledAtMs: number): void {
    this.#leadMaxMs = Math.min(this.#leadMaxMs, this.#leadOver(calledAtMs));
  }

  #leadOver(realMs: number): number {
    return this.#stampMs - realMs * (1 + this.#real.clockRateError);
  }
}
