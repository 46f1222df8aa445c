// While no server of a cluster runs, the operator has no member to poll. A change then arrives as a
// watch event, or is a deadline that passes, or concerns an object that is not watched, such as a
// Secret. So the operator reconciles such a cluster rarely, but always in time for its deadlines.
import { durationMs } from '../api/fields/duration.ts';
import type { Outcome } from '../cluster/plan/action.ts';
import { plan } from '../cluster/plan/plan.ts';
import { BACK_OFF_MS } from '../observation/evidence.ts';
import { statusOf } from '../cluster/status/status.ts';
import type { Observed } from '../observation/observed.ts';
import { isFinal } from '../recovery/phases/step-of.ts';
import { diagnose } from '../cluster/diagnose/diagnose.ts';

/** How long nothing must have changed. This outlasts the short waits, such as that to retry a Job. */
const QUIET_MS = 40_000;

/** What a reconciliation has found in Kubernetes. */
export type WatchedState = {
  /** Differs from the previous value if a watched object of the cluster has changed. */
  readonly version: string;
  readonly hasRunningServer: boolean;
  /** Monotonic time. */
  readonly nowMs: number;
};

/** Chooses the delay before the next reconciliation of one cluster. */
export class BackOff {
  #version: string | undefined;
  #changedAtMs = 0;
  #pauseMs = 0;

  /** The delay that the last call chose, or 0 if it kept the usual one. */
  get pauseMs(): number {
    return this.#pauseMs;
  }

  /** Returns the delay in milliseconds. It is at least `next.requeueAfterMs`. */
  delayMs(observed: Observed, next: Outcome, state: WatchedState): number {
    const { version, hasRunningServer, nowMs } = state;
    const hasActed = next.action !== undefined && next.isPostponed !== true;
    const isBusy = hasRunningServer || hasActed || isRecovering(observed);
    if (isBusy || version !== this.#version) this.#changedAtMs = nowMs;
    this.#version = version;
    const isQuiet = nowMs - this.#changedAtMs >= QUIET_MS;
    this.#pauseMs = isQuiet ? timeWithoutDeadlineMs(observed, next.requeueAfterMs) : 0;
    return Math.max(this.#pauseMs, next.requeueAfterMs);
  }
}

/** A recovery that waits for the members' disks needs no polling, but its other states do. */
function isRecovering({ recovery }: Observed): boolean {
  return recovery !== undefined && recovery.state !== 'Incomplete' && !isFinal(recovery.state);
}

/** Returns a time in which no deadline passes, or 0 if one passes within about `usualMs`. */
function timeWithoutDeadlineMs(observed: Observed, usualMs: number): number {
  const present = outcomeAfter(observed, 0);
  for (let delayMs = BACK_OFF_MS; delayMs > usualMs; delayMs /= 2) {
    if (outcomeAfter(observed, delayMs) === present) return delayMs;
  }
  return 0;
}

/**
 * Describes what the operator would do and report if only time passed. The planner is pure, so
 * asking it covers all of its deadlines without listing them here.
 */
function outcomeAfter(observed: Observed, delayMs: number): string {
  const facts = new Map(
    [...observed.facts].map(([key, fact]) => [key, { ...fact, heldMs: fact.heldMs + delayMs }]),
  );
  const now = new Date(Date.parse(observed.now) + delayMs).toISOString();
  const later = { ...observed, facts, now };
  const problems = diagnose(later);
  const next = plan(later, problems);
  const reasons = statusOf(later, next, problems).conditions.map(({ status, reason }) => [
    status,
    reason,
  ]);
  const graceMs = durationMs(observed.spec.disasterRecovery.quorumLossGracePeriod);
  const isRecoveryDue = (facts.get('noLeader')?.heldMs ?? 0) >= graceMs;
  return JSON.stringify([next.action, reasons, isRecoveryDue]);
}
