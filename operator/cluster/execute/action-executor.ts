import { hasNetworkPolicy } from '../../api/cluster/network-policy.ts';
import { ApiError } from '../../controller/api-error.ts';
import { StaleObservation, type Observation } from '../../observation/observe.ts';
import type { Observed, UsersView } from '../../observation/observed.ts';
import {
  NETWORK_POLICIES,
  SERVICE_ACCOUNTS,
  STATEFUL_SETS,
} from '../../resources/resource-types.ts';
import { ForeignObject } from '../objects/ownership.ts';
import type { PodDiagnosis } from '../objects/pod-diagnosis.ts';
import { WRITE_RETRY_MS, type WriteFailures, type Writing } from '../objects/write-attempts.ts';
import type { Action, Outcome, Plan } from '../plan/action.ts';
import { leadsToNewPods, stopsPods } from '../plan/new-pods.ts';
import { isMembershipAction } from '../plan/membership-action.ts';
import { gate } from '../plan/waiting.ts';
import { eventMessageOf, isRoutine, logFieldsOf, recordAction } from './action-event.ts';
import { isBudgetOpen, mayIgnoreBudget } from './closed-budget.ts';
import { execute } from './execute.ts';
import { finding } from '../diagnose/finding.ts';

const RETRY_MS = 1_000;
/** Delay before a rejected volume expansion is retried; the storage class or quota may change. */
const EXPANSION_RETRY_MS = 300_000;

/** Actions whose objects Kubernetes can reject as invalid because of the spec. */
const BUILT_FROM_SPEC: readonly Action['type'][] = [
  'createStatefulSet',
  'applyTemplate',
  'createClaim',
  'startRestoreJob',
];

/** The results of the earlier steps on which an action depends. */
type Inputs = {
  readonly observed: Observation & Pick<Observed, 'recovery'>;
  readonly certificate: { readonly isForeign: boolean };
  /** Undefined if the users file could not be written. */
  readonly users: UsersView | undefined;
};

/** Executes the planned actions of one cluster, and remembers what they mean for later plans. */
export class ActionExecutor {
  readonly #diagnosis: PodDiagnosis;
  #fence: number | undefined;
  /** A rejected expansion to `size`. It is retried after `untilMs`. */
  #expansion: { size: string; message: string; untilMs: number } | undefined;
  /** Since when the planned membership call has waited for the disruption budget to close. */
  #closingSinceMs: number | undefined;

  constructor(diagnosis: PodDiagnosis) {
    this.#diagnosis = diagnosis;
  }

  /** The fence that the group has accepted from this operator. */
  get fence(): number | undefined {
    return this.#fence;
  }

  /** Returns why an expansion to `size` was rejected, unless its retry is due. */
  expansionRejection(size: string, nowMs: number): string | undefined {
    const known = this.#expansion;
    return known?.size === size && nowMs < known.untilMs ? known.message : undefined;
  }

  /** Makes a rejected expansion due again. */
  invalidate(): void {
    this.#expansion = undefined;
  }

  /** Executes the plan's action. A failure is reported in the outcome and retried later. */
  async act(next: Plan, inputs: Inputs, run: Writing): Promise<Outcome> {
    const { action } = next;
    if (await this.#awaitsBudget(action, inputs.observed, run)) {
      const message = 'waiting until the disruption budget allows no eviction';
      return { ...next, ...gate(next.operation?.type ?? 'Repair', message), isPostponed: true };
    }
    if (action === undefined) return next;
    const { api, instance, cluster, objects, owner, replicas, attempts, logger } = run;
    if (awaitsFailedWrite(action, inputs, attempts.failures))
      return { ...next, isPostponed: true, requeueAfterMs: WRITE_RETRY_MS };
    logger.info(action.type, { ...logFieldsOf(action), operation: next.operation?.type });
    const fenceClaimed = (fence: number) => (this.#fence = fence);
    const resourceVersions = {
      cluster: cluster.metadata.resourceVersion,
      statefulSet: objects.statefulSet?.metadata.resourceVersion,
    };
    const deps = { api, instance, owner, replicas, fenceClaimed, resourceVersions };
    try {
      await execute(action, inputs.observed, deps);
    } catch (error) {
      if (error instanceof StaleObservation || !(error instanceof Error)) throw error;
      return this.#failed({ ...next, action }, error, inputs.observed, run);
    }
    if (!isRoutine(action, next.operation))
      recordAction(action, 'Normal', eventMessageOf(owner.name, action, next.operation), run);
    return next;
  }

  async #awaitsBudget(
    action: Action | undefined,
    observed: Inputs['observed'],
    { api, clock }: Writing,
  ): Promise<boolean> {
    if (!isMembershipAction(action)) {
      this.#closingSinceMs = undefined;
      return false;
    }
    if (!(await isBudgetOpen(action, observed, api))) return false;
    this.#closingSinceMs ??= clock.now();
    return !mayIgnoreBudget(action, observed, clock.now() - this.#closingSinceMs);
  }

  #failed(next: Plan & { action: Action }, error: Error, seen: Observation, run: Writing): Outcome {
    const { action } = next;
    if (error instanceof ForeignObject) {
      run.attempts.failed(`StatefulSet ${seen.name}`, error);
      return { ...next, isPostponed: true, requeueAfterMs: WRITE_RETRY_MS };
    }
    // Keep a rejected action from being planned again at once, which would block later steps.
    if (error instanceof ApiError && error.isRejection) {
      if (action.type === 'applyTemplate')
        this.#diagnosis.recordRejection(seen.templateHash, error);
      if (action.type === 'growClaim') {
        const untilMs = run.clock.now() + EXPANSION_RETRY_MS;
        this.#expansion = { size: action.size, message: error.message, untilMs };
      }
    }
    run.logger.warn(`${action.type} failed`, { error: error.message });
    recordAction(action, 'Warning', error.message, run);
    const failure = finding(
      isPermanentRejection(next, error) ? 'ActionRejected' : 'Retrying',
      error.message,
    );
    return { ...next, isPostponed: true, failures: [failure], requeueAfterMs: RETRY_MS };
  }
}

/** Returns whether the action is unsafe without an object that could not be written. */
function awaitsFailedWrite(action: Action, inputs: Inputs, failures: WriteFailures): boolean {
  const { observed, certificate, users } = inputs;
  const isUnprotected = awaitsNetworkPolicy(observed, failures);
  if (action.type === 'bootstrap') return isUnprotected;
  // With an edited retention policy, Kubernetes would delete the claims of the stopped pods.
  if (action.type === 'setReplicas' && stopsPods(action, observed))
    return failures.has(`${STATEFUL_SETS.kind} ${observed.name}`);
  if (!leadsToNewPods(action, observed)) return false;
  // Pods must not run with the ServiceAccount or the certificate of another owner, nor with a users
  // file that is foreign or whose limits may exceed their memory. The write failure gives the cause.
  const lacksAccount = failures.has(`${SERVICE_ACCOUNTS.kind} ${observed.name}`);
  return isUnprotected || lacksAccount || certificate.isForeign || users === undefined;
}

/**
 * A new or restored cluster must not begin to serve without its NetworkPolicy. A cluster that has
 * served does not wait, because postponing its repairs would protect nothing.
 */
export function awaitsNetworkPolicy(
  { name, spec, status, statefulSet, pods }: Observation,
  failures: WriteFailures,
): boolean {
  // A namespace restore can bring back the status.
  const isNew = status.lineage === undefined || (statefulSet === undefined && pods.length === 0);
  return (
    isNew &&
    hasNetworkPolicy(spec.networkPolicy) &&
    failures.has(`${NETWORK_POLICIES.kind} ${name}`)
  );
}

/** Returns whether an administrator must change the spec or the permissions. */
function isPermanentRejection({ action }: Plan, error: Error): boolean {
  if (!(error instanceof ApiError)) return false;
  const applies = action !== undefined && BUILT_FROM_SPEC.includes(action.type);
  return error.code === 403 || (applies && error.isRejection);
}
