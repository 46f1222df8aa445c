import { randomUUID, createHash } from 'node:crypto';
import { bytesOf } from '../../api/quantity.ts';
import { ApiError } from '../../controller/api-error.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import type { KubernetesObject, OwnerReference } from '../../controller/kubernetes-object.ts';
import {
  ANNOTATIONS,
  claimName,
  LABELS,
  OPERATOR,
  peerId,
  podName,
  type ClusterName,
} from '../../api/names.ts';
import {
  CLAIMS,
  CONTROLLER_REVISIONS,
  PODS,
  STATEFUL_SETS,
} from '../../resources/resource-types.ts';
import { statefulSet, type PodTemplate } from '../../resources/stateful-set.ts';
import { ATOMIC_CLUSTER } from '../../api/atomic-cluster.ts';
import {
  isRestoreAction,
  type Action,
  type MembershipAction,
  type RestoreAction,
} from '../plan/action.ts';
import { executeRestoreAction } from './restore-actions.ts';
import { ensureSecret } from '../objects/auth-secret.ts';
import type { ClaimObject } from '../../observation/kubernetes-objects.ts';
import { StaleObservation, type Observation } from '../../observation/observe.ts';
import { replacementPatch } from '../../controller/merge-patch.ts';
import {
  ForeignObject,
  hasLabels,
  isControlledBy,
  ownershipOf,
  adopt,
  type OwnerDependencies,
} from '../objects/ownership.ts';
import type { ReplicaActions, Replicas } from '../../observation/replicas.ts';

/** Separate field manager for `spec.replicas`, so that applying other fields never changes it. */
const SCALE_MANAGER = `${OPERATOR}-scale`;
const CALL_TIMEOUT_MS = 5_000;
/** A membership change waits for new members to catch up. It is retried after this timeout. */
const CHANGE_TIMEOUT_MS = 10_000;

export type ExecutionDependencies = {
  readonly api: KubernetesApi;
  readonly replicas: Replicas;
  readonly owner: OwnerReference;
  readonly instance: string;
  /** Called with the fence after the group has accepted it from this operator. */
  readonly fenceClaimed: (fence: number) => void;
  readonly resourceVersions: {
    readonly cluster: string | undefined;
    readonly statefulSet: string | undefined;
  };
};

/**
 * Executes one action. Every request either carries the observed version or is idempotent.
 *
 * @throws StaleObservation if an object changed after it was observed; ForeignObject if the
 * StatefulSet has another owner; ApiError, MembershipError.
 */
export async function execute(
  action: Action,
  observation: Observation,
  deps: ExecutionDependencies,
): Promise<void> {
  const live = await confirm(observation, deps);
  try {
    await dispatch(action, observation, { ...deps, live });
  } catch (error) {
    if (error instanceof ApiError && error.isConflict) throw new StaleObservation(error.message);
    throw error;
  }
}

type LiveStatefulSet = KubernetesObject & { readonly spec?: { readonly template?: unknown } };

/** Dependencies plus the live StatefulSet, which was confirmed to match the observation. */
type ConfirmedDependencies = ExecutionDependencies & { readonly live: LiveStatefulSet | undefined };

/** Checks the observation against the API server, because the caches may lag. */
async function confirm(
  observation: Observation,
  { api, owner, resourceVersions }: ExecutionDependencies,
): Promise<LiveStatefulSet | undefined> {
  const key = { namespace: observation.namespace, name: observation.name };
  const [cluster, set] = await Promise.all([
    api.get(ATOMIC_CLUSTER, key),
    api.get<LiveStatefulSet>(STATEFUL_SETS, key),
  ]);
  const same =
    cluster?.metadata.resourceVersion === resourceVersions.cluster &&
    set?.metadata.resourceVersion === resourceVersions.statefulSet;
  if (set !== undefined) await confirmOwner(set, { api, owner });
  if (!same)
    throw new StaleObservation('the cluster or its StatefulSet changed after it was observed');
  return set;
}

/** Checks the owner and restores missing labels, without which the caches never see the object. */
async function confirmOwner(set: KubernetesObject, deps: OwnerDependencies): Promise<void> {
  const { owner } = deps;
  if (ownershipOf(set, owner) === 'foreign') throw new ForeignObject(STATEFUL_SETS, set);
  const isUnknown = isControlledBy(set, owner.uid) && !hasLabels(set, owner.name);
  if (isUnknown) await adopt(STATEFUL_SETS, set, deps);
}

async function dispatch(
  action: Action,
  observation: Observation,
  deps: ConfirmedDependencies,
): Promise<void> {
  if (isServerAction(action)) return callServer(action, observation, deps);
  if (isRestoreAction(action)) return executeRestoreAction(action, observation, deps);
  if (isPodOrClaimAction(action)) return changePodOrClaim(action, observation, deps);
  return changeStatefulSet(action, observation, deps);
}

const SERVER_ACTIONS = [
  'bootstrap',
  'claimFence',
  'joinFresh',
  'addPeer',
  'removePeer',
  'changePeers',
  'transferLeader',
] as const;
const POD_OR_CLAIM_ACTIONS = [
  'evictPod',
  'deletePod',
  'quarantineClaim',
  'releaseClaim',
  'deleteClaim',
  'growClaim',
] as const;

type ServerAction = ActionOf<(typeof SERVER_ACTIONS)[number]>;
type PodOrClaimAction = ActionOf<(typeof POD_OR_CLAIM_ACTIONS)[number]>;

function isServerAction(action: Action): action is ServerAction {
  return SERVER_ACTIONS.some((type) => type === action.type);
}

function isPodOrClaimAction(action: Action): action is PodOrClaimAction {
  return POD_OR_CLAIM_ACTIONS.some((type) => type === action.type);
}

type ActionOf<T extends Action['type']> = Extract<Action, { readonly type: T }>;

async function changeStatefulSet(
  action: Exclude<Action, ServerAction | PodOrClaimAction | RestoreAction>,
  observation: Observation,
  { api, owner, resourceVersions, live }: ConfirmedDependencies,
): Promise<void> {
  const key = { namespace: observation.namespace, name: observation.name };
  switch (action.type) {
    case 'recordClusterId': {
      const clusterID = action.clusterId ?? randomUUID();
      const metadata = { resourceVersion: resourceVersions.cluster };
      const body = { metadata, status: { clusterID } };
      await api.patch(ATOMIC_CLUSTER, key, { body, subresource: 'status' });
      return;
    }
    case 'createStatefulSet': {
      await ensureSecret(api, observation, owner);
      const object = desiredStatefulSet(observation, owner);
      const spec = { ...object.spec, replicas: action.replicas };
      await api.create(STATEFUL_SETS, { ...object, spec });
      return;
    }
    case 'setReplicas': {
      const { uid } = observation.statefulSet ?? {};
      const metadata = { uid, resourceVersion: resourceVersions.statefulSet };
      const body = { metadata, spec: { replicas: action.replicas } };
      await api.patch(STATEFUL_SETS, key, { body, fieldManager: SCALE_MANAGER });
      return;
    }
    case 'applyTemplate':
      return replaceTemplate(api, desiredStatefulSet(observation, owner), live);
    case 'orphanPods': {
      const { statefulSet: resourceVersion } = resourceVersions;
      const preconditions = { uid: action.uid, ...(resourceVersion && { resourceVersion }) };
      const options = { preconditions, propagationPolicy: 'Orphan' } as const;
      return api.delete(STATEFUL_SETS, key, options);
    }
    case 'rollBack':
      return rollBack(action, observation, { api, owner, live });
  }
}

/** Restores the pod template of an older revision from its ControllerRevision. */
async function rollBack(
  { revision, failedTemplate, reason }: ActionOf<'rollBack'>,
  observation: Observation,
  { api, owner, live }: Pick<ConfirmedDependencies, 'api' | 'owner' | 'live'>,
): Promise<void> {
  const key = { namespace: observation.namespace, name: observation.name };
  // Record the failed template first, so that it is not retried after a crash.
  const body = { status: { failedTemplate, failedTemplateReason: reason } };
  await api.patch(ATOMIC_CLUSTER, key, { body, subresource: 'status' });
  type Revision = KubernetesObject & {
    readonly data?: { readonly spec?: { readonly template?: PodTemplate } };
  };
  const stored = await api.get<Revision>(CONTROLLER_REVISIONS, {
    namespace: observation.namespace,
    name: revision,
  });
  const template = stored?.data?.spec?.template;
  if (template === undefined)
    throw new Error(`cannot roll back: revision ${revision} no longer exists`);
  const { metadata } = template;
  // The revision of an adopted StatefulSet can name another ServiceAccount.
  const spec = { ...template.spec, serviceAccountName: observation.name };
  const hash = `rolled-back-to-${revision}`;
  const object = statefulSet(
    observation,
    { metadata, spec },
    { hash, owner, claimSize: claimSizeOf(observation) },
  );
  await replaceTemplate(api, object, live);
}

/**
 * Replaces the pod template of an existing StatefulSet, removing fields that other managers added.
 * The number of replicas is unchanged.
 */
async function replaceTemplate(
  api: KubernetesApi,
  desired: ReturnType<typeof statefulSet>,
  live: LiveStatefulSet | undefined,
): Promise<void> {
  if (live === undefined) throw new StaleObservation('the StatefulSet no longer exists');
  const { uid, resourceVersion } = live.metadata;
  const metadata = { ...desired.metadata, uid, resourceVersion };
  const template = replacementPatch(desired.spec['template'], live.spec?.template);
  // The claim template is immutable, and its labels and annotations may differ from the spec's.
  const body = { metadata, spec: { ...desired.spec, template, volumeClaimTemplates: undefined } };
  await api.patch(STATEFUL_SETS, desired.metadata, { body, fieldManager: OPERATOR });
}

async function callServer(
  action: ServerAction,
  observation: Observation,
  { api, replicas, instance, fenceClaimed }: ExecutionDependencies,
): Promise<void> {
  const serverOf = (ordinal: number | undefined) => {
    const ip = ordinal === undefined ? undefined : observation.addresses.get(ordinal);
    if (ip === undefined) throw new StaleObservation('the server no longer has an address');
    return replicas.at(ip);
  };
  switch (action.type) {
    case 'bootstrap':
      await serverOf(0).bootstrap(peerId(observation, 0), action.clusterId, CALL_TIMEOUT_MS);
      return markFirstClaim(observation, action.clusterId, api);
    case 'joinFresh': {
      const { ordinal, incarnation, discardHistory = false } = action;
      return serverOf(ordinal).joinFresh(
        peerId(observation, ordinal),
        { oldIncarnation: incarnation, discardHistory },
        CALL_TIMEOUT_MS,
      );
    }
    case 'claimFence': {
      const { fence, configurationIndex: expectedConfigurationIndex } = action;
      const claim = {
        fence,
        expectedConfigurationIndex,
        operationId: `claim-${instance}-${fence}`,
      };
      await serverOf(observation.group?.leader).claimOperator(claim, CALL_TIMEOUT_MS);
      fenceClaimed(fence);
      return;
    }
    case 'addPeer':
    case 'removePeer':
    case 'changePeers':
      return changeMembership(action, observation, serverOf(observation.group?.leader));
    case 'transferLeader':
      return serverOf(observation.group?.leader).transferLeader(
        peerId(observation, action.to),
        CALL_TIMEOUT_MS,
      );
  }
}

function changeMembership(
  action: MembershipAction,
  observation: Observation,
  leader: ReplicaActions,
): Promise<void> {
  const { fence, configurationIndex: expectedConfigurationIndex } = action;
  const peers = action.voters.map((ordinal) => peerId(observation, ordinal));
  const id = operationId(observation.group?.clusterId ?? '', expectedConfigurationIndex, peers);
  const guard = { fence, expectedConfigurationIndex, operationId: id };
  switch (action.type) {
    case 'addPeer':
      return leader.addPeer(peerId(observation, action.ordinal), guard, CHANGE_TIMEOUT_MS);
    case 'removePeer':
      return leader.removePeer(peerId(observation, action.ordinal), guard, CHANGE_TIMEOUT_MS);
    case 'changePeers':
      return leader.changePeers(peers, guard, CHANGE_TIMEOUT_MS);
  }
}

/**
 * Annotates the first claim with the cluster ID, so that an empty disk is never bootstrapped again.
 */
async function markFirstClaim(
  { namespace, name }: ClusterName,
  clusterId: string,
  api: KubernetesApi,
): Promise<void> {
  const annotations = { [ANNOTATIONS.clusterId]: clusterId };
  const key = { namespace, name: claimName(name, 0) };
  await api.patch(CLAIMS, key, { body: { metadata: { annotations } } });
}

async function changePodOrClaim(
  action: PodOrClaimAction,
  observation: Observation,
  { api }: ExecutionDependencies,
): Promise<void> {
  const { namespace, name, now } = observation;
  const { ordinal, uid } = action;
  const pod = { namespace, name: podName(name, ordinal) };
  const claim = { namespace, name: claimName(name, ordinal) };
  const mark = async (value: string | null): Promise<void> => {
    const metadata = { uid, annotations: { [ANNOTATIONS.quarantinedAt]: value } };
    await api.patch(CLAIMS, claim, { body: { metadata } });
  };
  switch (action.type) {
    case 'evictPod':
      return api.evict(pod, { uid });
    case 'deletePod':
      return api.delete(PODS, pod, { preconditions: { uid } });
    case 'quarantineClaim':
      return mark(now);
    case 'releaseClaim':
      return mark(null);
    case 'growClaim': {
      await confirmSizes(observation, api);
      const spec = { resources: { requests: { storage: action.size } } };
      await api.patch(CLAIMS, claim, { body: { metadata: { uid }, spec } });
      return;
    }
    case 'deleteClaim':
      return api.delete(CLAIMS, claim, { preconditions: { uid } });
  }
}

/** Checks the live claim sizes: volumes expand one at a time, and the cache may miss a request. */
async function confirmSizes(
  { namespace, name, claims }: Observation,
  api: KubernetesApi,
): Promise<void> {
  const labelSelector = `${LABELS.cluster}=${name}`;
  const { items } = await api.list<ClaimObject>(CLAIMS, { namespace, labelSelector });
  for (const { uid, requestedBytes } of claims) {
    const live = items.find(({ metadata }) => metadata.uid === uid);
    if (bytesOf(live?.spec?.resources?.requests?.storage) !== requestedBytes)
      throw new StaleObservation('a volume expansion was requested after the observation');
  }
}

function desiredStatefulSet(observation: Observation, owner: OwnerReference) {
  const { template, templateHash: hash } = observation;
  return statefulSet(observation, template, { hash, owner, claimSize: claimSizeOf(observation) });
}

/**
 * Returns the claim size. An existing StatefulSet keeps its own, because the field is immutable.
 */
function claimSizeOf({ statefulSet: live, spec }: Observation): string {
  return live?.claimSize ?? spec.storage.size;
}

/**
 * Derives the ID of a membership change from its content. An operator that plans the same change
 * again, after a crash or a failover, retries the operation instead of starting a second one.
 */
function operationId(
  clusterId: string,
  configurationIndex: number,
  peers: readonly string[],
): string {
  const text = [clusterId, String(configurationIndex), ...[...peers].sort()].join('\n');
  return createHash('sha256').update(text).digest('hex').slice(0, 32);
}
