// Follows pkg/controller/disruption/disruption.go and pkg/registry/core/pod/storage/eviction.go of
// Kubernetes 1.37.
import { LABELS } from '../../../operator/api/names.ts';
import type { Clock } from '../../../operator/controller/clock.ts';
import { keyText, type KubernetesObject } from '../../../operator/controller/kubernetes-object.ts';
import {
  isReady,
  type BudgetObject,
  type PodObject,
} from '../../../operator/observation/kubernetes-objects.ts';
import { DISRUPTION_BUDGETS, PODS } from '../../../operator/resources/resource-types.ts';
import type { FakeApiServer, ObjectChange } from '../kubernetes/fake-api-server.ts';

/** For how long the controller counts an evicted pod as down, unless it sees the pod terminate. */
const DELETION_TIMEOUT_MS = 120_000;
const UNPROTECTED_PHASES = ['Pending', 'Succeeded', 'Failed'];

/**
 * The disruption controller and the check of the eviction API, for the budgets with a cluster's
 * label. Like the real controller, it counts a budget's pods only when the budget changes, or a
 * pod that it selects after the change. So a pod that leaves the selector stays in the count.
 */
export class FakeDisruptions {
  readonly #api: FakeApiServer;
  readonly #clock: Clock;
  /** The controller's cache of pods, by the key of their budget and then by name. */
  readonly #pods = new Map<string, Map<string, PodObject>>();
  /** The changes of pods that have not reached that cache. */
  readonly #unseen: ObjectChange[] = [];
  readonly #queue = new Map<string, KubernetesObject['metadata']>();
  /** Whether the controller works only when `run` is called. Otherwise it follows each change. */
  isLagging = false;

  constructor(api: FakeApiServer, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
  }

  /** Whether a pod that the controller counts as healthy has failed, or was deleted without an eviction. */
  get missesFailure(): boolean {
    return this.#unseen.some(({ old, current, object }) => {
      const budget = old && this.#budgetOf(old);
      const isEvicted = budget?.status?.disruptedPods?.[object.metadata.name] !== undefined;
      return budget !== undefined && isReady(old) && !isReady(current) && !isEvicted;
    });
  }

  /** Must be called for every change of an object. */
  changed(change: ObjectChange): void {
    const { kind, object } = change;
    if (kind.plural !== PODS.plural && object.metadata.labels?.[LABELS.cluster] === undefined)
      return;
    if (kind.plural === PODS.plural) this.#unseen.push(change);
    else if (kind.plural === DISRUPTION_BUDGETS.plural) this.#enqueue(object);
    else return;
    if (!this.isLagging) void Promise.resolve().then(() => this.run());
  }

  /** Updates the statuses that are due. Pods and budgets have separate watches, so the pods can lag. */
  run({ seesPods = true } = {}): void {
    if (seesPods) for (const change of this.#unseen.splice(0)) this.#see(change);
    const due = [...this.#queue.values()];
    this.#queue.clear();
    for (const key of due) this.#sync(key);
  }

  /** Returns whether an eviction of the pod is granted. Unless it is a dry run, its budget records it. */
  grants(pod: PodObject, { dryRun }: { readonly dryRun: boolean }): boolean {
    const budget = this.#budgetOf(pod);
    if (budget === undefined || isUnprotected(pod)) return true;
    const { metadata, status } = budget;
    if (!isReady(pod) && allowsUnready(budget)) return true;
    if (status === undefined || status.observedGeneration !== metadata.generation) return false;
    const { disruptionsAllowed = 0 } = status;
    if (disruptionsAllowed === 0) return false;
    if (dryRun) return true;
    const now = this.#clock.wallTime().toISOString();
    const disruptedPods = { ...status.disruptedPods, [pod.metadata.name]: now };
    const decremented = { ...status, disruptionsAllowed: disruptionsAllowed - 1, disruptedPods };
    this.#api.put(DISRUPTION_BUDGETS, { ...budget, status: decremented }, 'eviction');
    return true;
  }

  #budgetOf(pod: PodObject): BudgetObject | undefined {
    const budget = this.#api.peek<BudgetObject>(DISRUPTION_BUDGETS, budgetKeyOf(pod));
    return budget !== undefined && selects(budget, pod) ? budget : undefined;
  }

  #enqueue({ metadata }: KubernetesObject): void {
    this.#queue.set(keyText(metadata), metadata);
  }

  #see({ current, object }: ObjectChange): void {
    const key = keyText(budgetKeyOf(object));
    const pods = this.#pods.get(key) ?? new Map<string, PodObject>();
    this.#pods.set(key, pods);
    if (current === undefined) pods.delete(object.metadata.name);
    else pods.set(object.metadata.name, current);
    const budget = this.#budgetOf(object);
    if (budget !== undefined) this.#enqueue(budget);
  }

  #sync(key: KubernetesObject['metadata']): void {
    const budget = this.#api.peek<BudgetObject>(DISRUPTION_BUDGETS, key);
    if (budget === undefined) return;
    const { minAvailable = 0, maxUnavailable } = budget.spec ?? {};
    const all = [...(this.#pods.get(keyText(key))?.values() ?? [])];
    const pods = all.filter((pod) => selects(budget, pod));
    const staying = pods.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
    const disruptedPods = this.#stillDisrupted(budget, staying);
    const healthy = staying.filter((pod) => isReady(pod) && !(pod.metadata.name in disruptedPods));
    const desiredHealthy =
      maxUnavailable === undefined
        ? Number(minAvailable)
        : Math.max(0, pods.length - Number(maxUnavailable));
    const status = {
      observedGeneration: budget.metadata.generation,
      expectedPods: pods.length,
      currentHealthy: healthy.length,
      desiredHealthy,
      disruptionsAllowed: Math.max(0, healthy.length - desiredHealthy),
      disruptedPods,
    };
    this.#api.put(DISRUPTION_BUDGETS, { ...budget, status }, 'controller');
    // The next run checks the timeouts.
    if (Object.keys(disruptedPods).length > 0) this.#enqueue(budget);
  }

  #stillDisrupted({ status }: BudgetObject, pods: readonly PodObject[]): Record<string, string> {
    const sinceMs = this.#clock.wallTime().getTime() - DELETION_TIMEOUT_MS;
    const recent = Object.entries(status?.disruptedPods ?? {}).filter(
      ([name, time]) =>
        Date.parse(time) > sinceMs && pods.some(({ metadata }) => metadata.name === name),
    );
    return Object.fromEntries(recent);
  }
}

function isUnprotected({ metadata, status }: PodObject): boolean {
  return (
    metadata.deletionTimestamp !== undefined || UNPROTECTED_PHASES.includes(status?.phase ?? '')
  );
}

/** This check uses the status whatever its generation. */
function allowsUnready({ spec, status }: BudgetObject): boolean {
  const { currentHealthy = 0, desiredHealthy = 0 } = status ?? {};
  if (spec?.unhealthyPodEvictionPolicy === 'AlwaysAllow') return true;
  return desiredHealthy > 0 && currentHealthy >= desiredHealthy;
}

function budgetKeyOf({ metadata: { namespace = '', labels } }: KubernetesObject) {
  return { namespace, name: labels?.[LABELS.cluster] ?? '' };
}

function selects({ spec }: BudgetObject, { metadata: { labels = {} } }: PodObject): boolean {
  if (spec?.selector === undefined) return false;
  const { matchLabels = {}, matchExpressions = [] } = spec.selector;
  return (
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every(({ key, operator, values = [] }) => {
      if (operator !== 'NotIn') throw new Error(`the fake does not know the operator ${operator}`);
      return !values.includes(labels[key] ?? '');
    })
  );
}
