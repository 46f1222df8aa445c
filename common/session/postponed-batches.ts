import type { Batch } from './batch.ts';

const PROBE_INTERVAL_MS = 50;

/**
 * The batches that wait for a new leader's verdict on the sequences, while later ones pass them. They
 * can be many, so only one at a time is resent, as a probe.
 */
export class PostponedBatches {
  /** Includes batches that have ended since the last probe. */
  #batches: Batch[] = [];
  #probe: Batch | undefined;
  #probeAt = 0;

  /** Whether one of them keeps its session's lowest pending number from rising. */
  get hasNumbers(): boolean {
    return this.#batches.some(({ numbers }) => numbers !== undefined);
  }

  add(batch: Batch): void {
    if (batch === this.#probe) this.#probe = undefined;
    this.#batches.push(batch);
  }

  /** Removes and returns the next probe, or all batches if the last probe was not postponed again. */
  takeDue(now: number): Batch[] {
    const hasPassed = this.#probe?.state === 'done';
    if (!hasPassed && now < this.#probeAt) return [];
    this.#probeAt = now + PROBE_INTERVAL_MS;
    this.#batches = this.#batches.filter(({ state }) => state === 'postponed');
    if (hasPassed) {
      this.#probe = undefined;
      return this.#batches.splice(0);
    }
    if (this.#probe !== undefined) return [];
    this.#probe = this.#batches.shift();
    return this.#probe === undefined ? [] : [this.#probe];
  }
}
