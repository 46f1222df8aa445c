import type { V1NetworkPolicy, V1Service } from '@kubernetes/client-node';
import { ATOMIC_BACKUP } from '../../api/atomic-backup.ts';
import { ApiError } from '../../controller/api-error.ts';
import {
  controllerOf,
  keyText,
  type KubernetesObject,
  type Resource,
  type ResourceType,
} from '../../controller/kubernetes-object.ts';
import type { MergePatch } from '../../controller/merge-patch.ts';
import {
  claimMetadata,
  forSecrets,
  metadataPatch,
  ownClaimAnnotations,
  withCustomMetadata,
} from '../../resources/custom-metadata.ts';
import {
  ANNOTATIONS,
  authSecretName,
  claimName,
  commonLabels,
  LABELS,
  OPERATOR,
  podName,
  selectorLabels,
} from '../../api/names.ts';
import {
  CLAIMS,
  JOBS,
  NETWORK_POLICIES,
  PODS,
  SECRETS,
  SERVICES,
  STATEFUL_SETS,
} from '../../resources/resource-types.ts';
import { STATEFUL_SET_POLICIES } from '../../resources/stateful-set.ts';
import type { Action } from '../plan/action.ts';
import { undoEdits } from './edited-fields.ts';
import type { Writing } from './write-attempts.ts';
import type { Reconciliation } from '../../observation/reconciliation.ts';
import type { PodObject, ClaimObject } from '../../observation/kubernetes-objects.ts';
import type { ClaimView, Observed } from '../../observation/observed.ts';
import {
  hasLabels,
  isControlledBy,
  isUpToDate,
  ensureObject,
  adopt,
  type OwnerDependencies,
} from './ownership.ts';
import { isForeignClaim, podOf, recordedVoters } from '../../observation/group/membership.ts';
import { claimLineage } from '../../observation/group/routing.ts';
import { choiceAnnotations } from '../../observation/template/recorded-choices.ts';
import { desiredObjects, desiredPodLabels, type DesiredObject } from './desired-objects.ts';

/**
 * Reconciles the objects derived from the spec and the group: Services, the disruption budget, pod
 * labels, and the annotations and owners of claims. Writes only what differs; a rejected write does
 * not block the others. The budget and the labels also prepare for `next`, the planned action.
 *
 * @throws ApiError if the API server is unreachable.
 */
export async function maintain(
  observed: Observed,
  next: Action | undefined,
  deps: Writing,
): Promise<void> {
  const { owner, operatorNamespace } = deps;
  const spec = inheritsPolicy(observed, deps)
    ? { ...observed.spec, networkPolicy: { enabled: true } }
    : observed.spec;
  const desired = desiredObjects({ ...observed, spec }, owner, operatorNamespace, {
    selectedLineage: selectedLineage(deps),
    next,
  });
  await maintainStatefulSet(deps);
  // The pods get their lineage label before a Service selects by it.
  await labelPods(observed, next, deps);
  await restoreMemberLabels(observed, deps);
  await applyDesired(desired, deps);
  await deleteObsolete(desired, deps);
  await markClaims(observed, deps);
  await labelCached(observed, deps);
}

function selectedLineage({ stores, objects }: Writing): string | undefined {
  const service: Resource<V1Service> | undefined = cachedObject(stores, SERVICES, objects.cluster);
  return service?.spec?.selector?.[LABELS.lineage];
}

/**
 * Returns whether the cluster's NetworkPolicy admits every source although the spec no longer asks
 * for it. Version 0.6.0 defaulted `enabled` to true, and `kubectl replace` drops that stored value.
 * Deleting the policy would then stop a cluster in a namespace that denies all ingress.
 */
export function inheritsPolicy(
  { spec }: Pick<Observed, 'spec'>,
  { stores, objects, owner }: Reconciliation,
): boolean {
  const { enabled, allowedSources } = spec.networkPolicy;
  if (enabled !== undefined || allowedSources !== undefined) return false;
  const type = NETWORK_POLICIES;
  const object: Resource<V1NetworkPolicy> | undefined = cachedObject(stores, type, objects.cluster);
  if (object === undefined || !isControlledBy(object, owner.uid)) return false;
  return object.spec?.ingress?.some(({ from }) => from === undefined) ?? false;
}

/** Returns the cached object of this type that has the namespace and name of `like`. */
function cachedObject(
  stores: Reconciliation['stores'],
  type: ResourceType,
  like: KubernetesObject,
): KubernetesObject | undefined {
  return stores.derived.find((kind) => kind.type === type)?.store.get(keyText(like.metadata));
}

/** Adopts a StatefulSet, and thus its pods, that a former cluster orphaned, and restores its policies. */
async function maintainStatefulSet(deps: Writing): Promise<void> {
  const { api, objects, owner, attempts } = deps;
  const { statefulSet } = objects;
  if (statefulSet === undefined) return;
  const desired = { metadata: statefulSet.metadata, spec: STATEFUL_SET_POLICIES };
  await attempts.write(nameOf(STATEFUL_SETS, statefulSet), () =>
    isControlledBy(statefulSet, owner.uid)
      ? undoEdits({ type: STATEFUL_SETS, object: desired }, statefulSet, api)
      : adopt(STATEFUL_SETS, statefulSet, deps),
  );
}

async function applyDesired(desired: readonly DesiredObject[], deps: Writing): Promise<void> {
  const { api, stores, owner, attempts } = deps;
  for (const one of desired) {
    const { type, object } = one;
    const cached = cachedObject(stores, type, object);
    let live = cached;
    // A write of its own, so that a webhook that repeats an edit does not block the other fields.
    if (cached !== undefined && isControlledBy(cached, owner.uid)) {
      await attempts.write(`edited ${nameOf(type, object)}`, async () => {
        live = await undoEdits(one, cached, api);
      });
    }
    if (isUpToDate(one, live, owner)) continue;
    await attempts.write(nameOf(type, object), () => ensureObject(one, live, deps));
  }
}

/** Deletes objects that the spec has disabled or whose member no longer exists. */
async function deleteObsolete(
  desired: readonly DesiredObject[],
  { api, stores, objects, owner, attempts }: Writing,
): Promise<void> {
  const key = keyText(objects.cluster.metadata);
  const existing = stores.derived.flatMap(({ type, store }) =>
    store.byIndex(key).map((object) => ({ type, object })),
  );
  for (const { type, object } of existing) {
    const isDesired = desired.some(
      (one) => one.type === type && one.object.metadata.name === object.metadata.name,
    );
    const { uid = '', deletionTimestamp } = object.metadata;
    const isTerminating = deletionTimestamp !== undefined;
    if (isDesired || isTerminating || !isControlledBy(object, owner.uid)) continue;
    await attempts.write(nameOf(type, object), () =>
      api.delete(type, object.metadata, { preconditions: { uid } }),
    );
  }
}

async function labelPods(
  observed: Observed,
  next: Action | undefined,
  { api, objects: { pods }, attempts }: Writing,
): Promise<void> {
  const { namespace, name } = observed;
  for (const view of observed.pods) {
    // A pod that has lost one of the selector's labels can stay in the cache, but leaves all Services.
    const labels = { ...selectorLabels(name), ...desiredPodLabels(observed, view, next) };
    const key = { namespace, name: podName(name, view.ordinal) };
    const live = pods.find(({ metadata }) => metadata.name === key.name)?.metadata.labels ?? {};
    if (view.deleting) continue;
    const same = Object.entries(labels).every(([label, value]) => (live[label] ?? null) === value);
    if (same) continue;
    const body: MergePatch<PodObject> = { metadata: { uid: view.uid, labels } };
    await attempts.write(nameOf(PODS, { metadata: key }), () =>
      unlessReplaced(() => api.patch(PODS, key, { body })),
    );
  }
}

/**
 * Restores the labels of a voter's pod that has left the cache and the Services because a label
 * was removed. Its server still runs, and the StatefulSet cannot create another pod with its name.
 */
async function restoreMemberLabels(observed: Observed, { api, attempts }: Writing): Promise<void> {
  const { namespace, name, statefulSet } = observed;
  const absent = recordedVoters(observed).filter(
    (ordinal) => ordinal < (statefulSet?.replicas ?? 0) && podOf(observed, ordinal) === undefined,
  );
  for (const ordinal of absent) {
    const key = { namespace, name: podName(name, ordinal) };
    await attempts.write(nameOf(PODS, { metadata: key }), async () => {
      const pod = await api.get<PodObject>(PODS, key);
      const isMember = pod?.spec?.volumes?.some(
        ({ persistentVolumeClaim }) =>
          persistentVolumeClaim?.claimName === claimName(name, ordinal),
      );
      if (pod === undefined || isMember !== true) return;
      const body = { metadata: { uid: pod.metadata.uid, labels: commonLabels(name) } };
      await unlessReplaced(() => api.patch(PODS, key, { body }));
    });
  }
}

/** Annotates claims with the cluster ID and their lineage, and sets their owner for retention. */
async function markClaims(
  observed: Observed,
  { api, owner, objects, attempts }: Writing,
): Promise<void> {
  const { namespace, name, group, claims, spec, status } = observed;
  const owned = spec.storage.retention.whenDeleted === 'Delete';
  // A claim that is being deleted can serve for a long time, so its lineage must stay correct.
  const ours = claims.filter(
    (claim) => !isForeignClaim(claim, group?.clusterId ?? status.clusterID),
  );
  for (const claim of ours) {
    const key = { namespace, name: claimName(name, claim.ordinal) };
    const live = objects.claims.find(({ metadata }) => metadata.name === key.name);
    const isOwned = isControlledBy(live, owner.uid);
    // The claim will be deleted with a former cluster, or has another owner.
    if (!isOwned && live !== undefined && controllerOf(live) !== undefined) continue;
    const annotations = missingAnnotations(observed, claim, live);
    // A claim without the cluster ID may hold another cluster's data.
    if (annotations === undefined && (claim.clusterId === undefined || isOwned === owned)) continue;
    const metadata = { uid: claim.uid, annotations, ownerReferences: owned ? [owner] : [] };
    const body: MergePatch<ClaimObject> = { metadata };
    await attempts.write(nameOf(CLAIMS, { metadata: key }), () =>
      unlessReplaced(() => api.patch(CLAIMS, key, { body })),
    );
  }
}

/** A claim gets its first annotations once a group exists. Returns undefined if it lacks none. */
function missingAnnotations(observed: Observed, claim: ClaimView, live: ClaimObject | undefined) {
  const { namespace, group } = observed;
  const lineage = claimLineage(observed, claim);
  const ofLineage = { [ANNOTATIONS.lineage]: lineage };
  const choices = outdatedChoices(observed, claim, live);
  if (group !== undefined && claim.isOriginal !== true) {
    const own = ownClaimAnnotations({ namespace, uid: claim.uid }, group.clusterId);
    return { ...own, ...ofLineage, ...choices };
  }
  if (claim.clusterId === undefined) return undefined;
  return lineage === claim.lineage ? choices : { ...ofLineage, ...choices };
}

/** Without a StatefulSet, the claims may be the only record of the choices. */
function outdatedChoices(observed: Observed, claim: ClaimView, live: ClaimObject | undefined) {
  if (observed.statefulSet === undefined || claim.quarantinedAt !== undefined) return undefined;
  const changed = Object.entries(choiceAnnotations(observed.status)).filter(
    ([key, value]) => (live?.metadata.annotations?.[key] ?? null) !== value,
  );
  return changed.length === 0 ? undefined : Object.fromEntries(changed);
}

/** Gives the labels and annotations of the spec to the cached objects that are not applied. */
async function labelCached(observed: Observed, deps: Writing): Promise<void> {
  const { name, group, claims, spec, status } = observed;
  const { api, stores, objects, owner, attempts } = deps;
  const common = withCustomMetadata({}, spec.commonMetadata);
  const label = (type: ResourceType, live: KubernetesObject, desired = common) =>
    attempts.write(`labels of ${nameOf(type, live)}`, () => relabel(api, type, live, desired));
  for (const claim of claims) {
    const live = objects.claims.find(({ metadata }) => metadata.uid === claim.uid);
    const isOurs = !claim.deleting && !isForeignClaim(claim, group?.clusterId ?? status.clusterID);
    if (live !== undefined && isOurs) await label(CLAIMS, live, claimMetadata(name, spec));
  }
  const { statefulSet: set } = objects;
  if (set !== undefined && isControlledBy(set, owner.uid)) await label(STATEFUL_SETS, set);
  for (const backup of stores.backupsOf(keyText(observed))) {
    if (hasLabels(backup, name)) await label(ATOMIC_BACKUP, backup);
  }
}

/** Gives `spec.commonMetadata` to the existing Jobs and to the shared secret, which are not cached. */
export class UncachedLabels {
  /** The metadata that those objects have, as JSON. */
  #applied: string | undefined;

  async reconcile(observed: Observed, run: Writing): Promise<void> {
    const desired = JSON.stringify(observed.spec.commonMetadata ?? {});
    if (this.#applied === desired) return;
    await run.attempts.write('labels of the Jobs and the shared secret', async () => {
      await labelUncached(observed, run);
      this.#applied = desired;
    });
  }
}

async function labelUncached({ namespace, name, spec }: Observed, { api, owner }: Writing) {
  const common = withCustomMetadata({}, spec.commonMetadata);
  const labelSelector = `${LABELS.managedBy}=${OPERATOR},${LABELS.cluster}=${name}`;
  const { items } = await api.list(JOBS, { namespace, labelSelector });
  for (const job of items) await relabel(api, JOBS, job, common);
  const secret = await api.get(SECRETS, { namespace, name: authSecretName(name) });
  if (secret !== undefined && isControlledBy(secret, owner.uid)) {
    await relabel(api, SECRETS, secret, withCustomMetadata({}, forSecrets(spec.commonMetadata)));
  }
}

async function relabel(
  api: OwnerDependencies['api'],
  type: ResourceType,
  { metadata: live }: KubernetesObject,
  desired: Parameters<typeof metadataPatch>[0],
): Promise<void> {
  const changes = metadataPatch(desired, live);
  if (changes === undefined) return;
  const body: MergePatch<KubernetesObject> = { metadata: { ...changes, uid: live.uid } };
  await unlessReplaced(() => api.patch(type, live, { body }));
}

/**
 * Runs a patch and ignores that the object was deleted or replaced; the next reconciliation sees
 * it.
 */
async function unlessReplaced(patch: () => Promise<unknown>): Promise<void> {
  try {
    await patch();
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    // An admission policy also rejects with 422.
    const hasOtherUid = error.code === 422 && error.message.includes('metadata.uid');
    if (!hasOtherUid && error.code !== 404 && error.code !== 409) throw error;
  }
}

function nameOf({ kind }: ResourceType, { metadata }: KubernetesObject): string {
  return `${kind} ${metadata.name}`;
}
