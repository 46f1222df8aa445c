import type { Plan } from '../cluster/plan/action.ts';
import type { Observed } from '../observation/observed.ts';
import { plan } from '../cluster/plan/plan.ts';
import { REQUEUE_IDLE_MS } from '../cluster/plan/waiting.ts';
import { diagnose } from '../cluster/diagnose/diagnose.ts';
import type { Finding } from '../cluster/diagnose/finding.ts';
import { stallingProblem } from '../cluster/status/stall.ts';

/** Members report when an update is over, so without a limit they could keep a slot forever. */
const HOLD_MAX_MS = 3_600_000;

/**
 * Limits how many clusters roll at once because an operator upgrade changed their pod template, so
 * that a bad template reaches few clusters. Changes to a spec are not limited.
 */
export class RollSlots {
  readonly #max: number;
  /** When each cluster took its slot, in milliseconds since the epoch. */
  readonly #holders = new Map<string, number>();
  /**
   * For each cluster, the hash of the template that was already pending when it was first observed.
   */
  readonly #inherited = new Map<string, string | undefined>();

  constructor(max: number) {
    this.#max = max;
  }

  /**
   * Returns the plan for the cluster with this key. It omits the new template until a slot is free.
   */
  plan(key: string, observed: Observed, problems: readonly Finding[] = diagnose(observed)): Plan {
    const isInherited = this.#isInherited(key, observed);
    const next = plan(observed, problems);
    const nowMs = Date.parse(observed.now);
    if (isOver(observed, next, problems)) this.#holders.delete(key);
    this.#expire(nowMs);
    const begins = next.operation?.type === 'Roll' && next.action?.type === 'applyTemplate';
    // A cluster that skips a release is down until it has its template.
    if (!begins || !isInherited || observed.skipsRelease === true || this.#holders.has(key))
      return next;
    if (this.#holders.size >= this.#max) return this.#without(observed);
    this.#holders.set(key, nowMs);
    return next;
  }

  /** A holder whose spec is invalid or whose reconciliation fails is not planned at all. */
  #expire(nowMs: number): void {
    for (const [holder, sinceMs] of this.#holders) {
      if (nowMs - sinceMs >= HOLD_MAX_MS) this.#holders.delete(holder);
    }
  }

  forget(key: string): void {
    this.#holders.delete(key);
    this.#inherited.delete(key);
  }

  /** Plans as if the template were unchanged, and skips actions that would apply it. */
  #without(observed: Observed): Plan {
    const templateHash = observed.statefulSet?.templateHash ?? observed.templateHash;
    const next = plan({ ...observed, templateHash });
    const allowed = next.action?.type === 'orphanPods' ? { requeueAfterMs: REQUEUE_IDLE_MS } : next;
    return { ...allowed, awaitsRollSlot: true };
  }

  #isInherited(key: string, observed: Observed): boolean {
    const { statefulSet, templateHash, status, generation } = observed;
    // A generation that no operator has reconciled yet is a user's change.
    const wasReconciled = status.observedGeneration === generation;
    const lacks =
      statefulSet !== undefined &&
      statefulSet.templateHash !== templateHash &&
      status.failedTemplate !== templateHash;
    if (!this.#inherited.has(key)) {
      this.#inherited.set(key, lacks && wasReconciled ? templateHash : undefined);
      // A previous operator instance started this rolling update.
      if (!lacks && isRolling(observed)) this.#holders.set(key, Date.parse(observed.now));
    }
    return lacks && this.#inherited.get(key) === templateHash;
  }
}

/** Returns whether the slot can be freed: the update is complete, or cannot continue on its own. */
function isOver(observed: Observed, next: Plan, problems: readonly Finding[]): boolean {
  if (stallingProblem(observed, next, problems) !== undefined) return true;
  const { group, spec, deleting } = observed;
  if (spec.paused || spec.hibernate || deleting) return true;
  const isHealthy = group?.voters.every(({ participating }) => participating) === true;
  return isHealthy && !isRolling(observed);
}

/** All pods count as outdated until the StatefulSet controller has observed the template. */
function isRolling({ statefulSet, templateHash, pods }: Observed): boolean {
  if (statefulSet?.templateHash !== templateHash) return false;
  return pods.some(({ revision }) => revision !== statefulSet.updateRevision);
}
