import { performance } from 'node:perf_hooks';
import { DONE, NOT_APPLIED } from '../../common/counters/results.ts';
import type { PendingCall } from '../../common/session/batch.ts';

/** A report that is in flight. `ended` resolves once the usages in it have their results. */
export type Report = { call: PendingCall | undefined; readonly ended: Promise<unknown> };

/** What a holder has spent on each key of a reservation, and how much of it the group has recorded. */
export class Usage {
  readonly id: string;
  totals: readonly bigint[];
  /** The totals that the group has confirmed. */
  recorded: readonly bigint[];
  /** The most that the group can have recorded. A late charge adds only what exceeds it. */
  assumed: readonly bigint[];
  report: Report | undefined;
  /** The time of the oldest `spend` that no report has, on the clock of `performance.now`. */
  #unreportedSince = Infinity;
  /** False once the group has answered that it records nothing more for this reservation. */
  #isReportable = true;
  #assumedBeforeReport: readonly bigint[];
  readonly #onGone: () => void;

  /** @param onGone - runs if a report finds that the reservation has expired or ended. */
  constructor(id: string, keys: number, onGone: () => void) {
    const nothing = new Array<bigint>(keys).fill(0n);
    this.id = id;
    this.totals = this.recorded = this.assumed = this.#assumedBeforeReport = nothing;
    this.#onGone = onGone;
  }

  /** Whether a report has lost its result, so that `assumed` may be too high. */
  get isInDoubt(): boolean {
    return this.assumed.some((amount, at) => amount !== this.recorded[at]);
  }

  raiseTo(totals: readonly bigint[]): void {
    this.totals = totals;
    if (this.#unreportedSince === Infinity) this.#unreportedSince = performance.now();
  }

  /** Whether the group lacks usage that was spent at or before `time`. */
  isUnreportedAt(time: number): boolean {
    if (!this.#isReportable || this.#unreportedSince > time) return false;
    return this.totals.some((total, at) => total !== this.recorded[at]);
  }

  /** A recovery can lose reports that the group had confirmed. */
  reportAgain(): void {
    this.recorded = this.recorded.map(() => 0n);
    this.#unreportedSince = -Infinity;
  }

  /** Returns the totals for a report. Until its result arrives, they may be recorded. */
  beginReport(): readonly bigint[] {
    this.#unreportedSince = Infinity;
    this.#assumedBeforeReport = this.assumed;
    return (this.assumed = this.totals);
  }

  /** @param result - the status of the reservation in the report, or the outcome of a failed report. */
  endReport(result: number | 'notProposed' | 'unknown'): void {
    this.report = undefined;
    if (result === DONE) {
      this.recorded = this.assumed;
      return;
    }
    if (result !== 'unknown') this.assumed = this.#assumedBeforeReport;
    if (typeof result === 'string') {
      this.#unreportedSince = -Infinity;
      return;
    }
    this.#isReportable = false;
    if (result === NOT_APPLIED) this.#onGone();
    // The reservation has no room for usage, so no earlier report was recorded either.
    else this.assumed = this.recorded;
  }
}
