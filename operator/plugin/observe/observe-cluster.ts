import { atomicClusterSpecSchema, type AtomicClusterStatus } from '../../api/atomic-cluster.ts';
import { conditionOf } from '../../api/condition.ts';
import type { Plan } from '../../cluster/plan/action.ts';
import { isPodOf } from '../../observation/pods/cluster-pod.ts';
import { observedFacts } from '../../observation/evidence.ts';
import {
  mayRespond,
  serverContainerOf,
  type AtomicClusterObject,
  type ClaimObject,
  type ClusterObjects,
  type PodObject,
  type StatefulSetObject,
  type VolumeObject,
} from '../../observation/kubernetes-objects.ts';
import { observe, type Observation } from '../../observation/observe.ts';
import type { Observed } from '../../observation/observed.ts';
import { plan } from '../../cluster/plan/plan.ts';
import { isCertificateReason, desiredTls } from '../../observation/pods/pod-tls.ts';
import { statusOf } from '../../cluster/status/status.ts';
import { viewOf } from '../../recovery/recovery-object.ts';
import type { KubernetesObject } from '../../controller/kubernetes-object.ts';
import { imageName, serverImage, type ImageName } from '../../resources/image.ts';
import { ANNOTATIONS, hostOf, LABELS, ordinalOf } from '../../api/names.ts';
import { CLAIMS, NODES, PODS, STATEFUL_SETS, VOLUMES } from '../../resources/resource-types.ts';
import { podTemplate, templateHash } from '../../resources/stateful-set.ts';
import { readPages, type Pages } from '../kube/status-page.ts';
import type { PluginDependencies, PodKey } from '../io/dependencies.ts';
import { listRecoveries, inProgress } from '../recover/find-recovery.ts';
import { PermissionTracker, type Permission, permissionFor } from '../kube/permissions.ts';
import { observedReplicas } from './observed-group.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../api/atomic-cluster-recovery.ts';

/** What the operator would observe and plan, as far as the user's permissions allow. */
export type ClusterObservation = {
  readonly cluster: AtomicClusterObject;
  readonly observed: Observed;
  readonly plan: Plan;
  /** Computed from the observation, or the operator's recorded status if `isComplete` is false. */
  readonly status: Omit<AtomicClusterStatus, 'conditions'>;
  readonly pages: Pages;
  /** Whether all namespaced Kubernetes objects that the planner needs could be read. */
  readonly isComplete: boolean;
  readonly missingPermissions: readonly Permission[];
};

/** Hypothetical changes to the spec. */
export type Goal = {
  readonly replicas?: number | undefined;
  readonly version?: string | undefined;
};

/** Observes one cluster. With `volumes`, also checks whether the nodes of its volumes exist. */
export async function observeCluster(
  cluster: AtomicClusterObject,
  deps: PluginDependencies,
  { volumes = false, goal = {} }: { readonly volumes?: boolean; readonly goal?: Goal } = {},
): Promise<ClusterObservation> {
  const permissions = new PermissionTracker();
  const { namespace = '' } = cluster.metadata;
  const objects = await readObjects(cluster, deps, { permissions, volumes });
  const recovery = await readRecovery(cluster, deps, permissions);
  const isComplete = permissions.missing.every(({ namespace: where }) => where === undefined);
  const pages = await readPages(runningPods(objects, namespace), deps, permissions);
  const desired = { ...objects, cluster: withGoal(cluster, goal) };
  using replicas = observedReplicas(cluster, objects.pods, pages.read);
  const observation = await observe(desired, {
    replicas,
    fence: 0,
    monitored: undefined,
    now: deps.clock.wallTime(),
    expansionRejection: () => expansionRejection(cluster),
    certificate: reportedCertificate(cluster),
    recovery,
    image: (spec, status) => serverImage(spec, status, liveImage(objects.statefulSet)),
  });
  const template = desiredTemplate(observation, cluster, objects);
  // The pages are read at different times, so their indexes cannot prove a loss of entries.
  const group = observation.group && { ...observation.group, unconfirmed: true };
  const seen = { ...observation, group, templateHash: template, recovery };
  const observed = { ...seen, facts: newlyObservedFacts(seen) };
  const next = plan(observed);
  const status = isComplete ? statusOf(observed, next) : (cluster.status ?? {});
  const { missing: missingPermissions } = permissions;
  return { cluster, observed, plan: next, status, pages, isComplete, missingPermissions };
}

function newlyObservedFacts(observed: Omit<Observed, 'facts'>): Observed['facts'] {
  return new Map(
    [...observedFacts(observed)].map((fact) => [fact, { heldMs: 0, observations: 1 }]),
  );
}

function withGoal(cluster: AtomicClusterObject, { replicas, version }: Goal): AtomicClusterObject {
  const change = { ...(replicas !== undefined && { replicas }), ...(version && { version }) };
  return { ...cluster, spec: { ...cluster.spec, ...change } };
}

/** Returns the recovery in progress. Makes no request unless RecoveryRequired is true. */
async function readRecovery(
  { metadata: { name, namespace = '' }, status }: AtomicClusterObject,
  { api }: PluginDependencies,
  permissions: PermissionTracker,
): Promise<Observed['recovery']> {
  if (conditionOf(status, 'RecoveryRequired')?.status !== 'True') return undefined;
  const all = await permissions.attempt(
    permissionFor('list', ATOMIC_CLUSTER_RECOVERY, namespace),
    () => listRecoveries({ namespace, name }, api),
  );
  return viewOf(inProgress(all ?? []));
}

async function readObjects(
  cluster: AtomicClusterObject,
  { api }: PluginDependencies,
  { permissions, volumes }: { readonly permissions: PermissionTracker; readonly volumes: boolean },
): Promise<ClusterObjects> {
  const { name, namespace = '' } = cluster.metadata;
  const where = { namespace, labelSelector: `${LABELS.cluster}=${name}` };
  const [statefulSet, pods, claims] = await Promise.all([
    permissions.attempt(permissionFor('get', STATEFUL_SETS, namespace), () =>
      api.get<StatefulSetObject>(STATEFUL_SETS, { namespace, name }),
    ),
    permissions.attempt(permissionFor('list', PODS, namespace), () =>
      api.list<PodObject>(PODS, where),
    ),
    permissions.attempt(permissionFor('list', CLAIMS, namespace), () =>
      api.list<ClaimObject>(CLAIMS, where),
    ),
  ]);
  const found = {
    cluster,
    statefulSet,
    pods: (pods?.items ?? []).filter((pod) => isPodOf(name, pod)),
    claims: claims?.items ?? [],
  };
  const lookup = volumes ? await readVolumes(found.claims, api, permissions) : undefined;
  return { ...found, volumes: lookup?.volumes, nodes: lookup?.nodes, nodesByName: undefined };
}

/** Reads the volumes and nodes. Returns undefined without permission, so node loss is unknown. */
async function readVolumes(
  claims: readonly ClaimObject[],
  api: PluginDependencies['api'],
  permissions: PermissionTracker,
): Promise<Pick<ClusterObjects, 'volumes' | 'nodes'> | undefined> {
  const nodes = await permissions.attempt({ verb: 'list', resource: 'nodes' }, () =>
    api.list(NODES),
  );
  const volumes = await permissions.attempt({ verb: 'get', resource: 'persistentvolumes' }, () =>
    Promise.all(
      claims.flatMap(({ spec }) => {
        const name = spec?.volumeName;
        return name === undefined ? [] : [api.get<VolumeObject>(VOLUMES, { name })];
      }),
    ),
  );
  if (nodes === undefined || volumes === undefined) return undefined;
  const hosts = nodes.items.map(({ metadata }: KubernetesObject) => hostOf(metadata));
  const known = volumes.flatMap((volume) =>
    volume === undefined ? [] : [[volume.metadata.name, volume] as const],
  );
  return { nodes: new Set(hosts), volumes: new Map(known) };
}

function runningPods({ cluster, pods }: ClusterObjects, namespace: string) {
  const running = pods.filter(mayRespond);
  return new Map<number, PodKey>(
    running.flatMap(({ metadata: { name } }) => {
      const ordinal = ordinalOf(cluster.metadata.name, name);
      return ordinal === undefined ? [] : [[ordinal, { namespace, name }] as const];
    }),
  );
}

function expansionRejection({ status }: AtomicClusterObject): string | undefined {
  return status?.conditions?.find(({ reason }) => reason === 'ExpansionRejected')?.message;
}

/** Takes the certificate state from the TLSReady condition, so the user needs no Secret access. */
function reportedCertificate({ status }: AtomicClusterObject): Observed['certificate'] {
  const { reason = '', message = '' } = conditionOf(status, 'TLSReady') ?? {};
  const isOutage = conditionOf(status, 'Available')?.reason === 'CertificateExpired';
  return isCertificateReason(reason)
    ? { reason, message, ...(isOutage && { outage: message }) }
    : undefined;
}

/** Returns the StatefulSet's image, which is the operator's default if the spec names none. */
function liveImage(statefulSet: StatefulSetObject | undefined): ImageName {
  return imageName(serverContainerOf(statefulSet?.spec?.template?.spec)?.image ?? '');
}

/**
 * Returns the hash of the pod template that the operator would use. The operator's version may
 * build templates differently from this plugin, so a goal that does not affect the pods keeps the
 * operator's hash.
 */
function desiredTemplate(
  { namespace, name, templateHash: desired, certificate, specRejection }: Observation,
  cluster: AtomicClusterObject,
  objects: ClusterObjects,
): string {
  if (specRejection !== undefined) return desired;
  const { statefulSet } = objects;
  const { spec: input = {}, status = {} } = cluster;
  const spec = atomicClusterSpecSchema.parse(input);
  const image = serverImage(spec, status, liveImage(statefulSet));
  const tls = desiredTls(objects, spec, certificate);
  if (desired !== templateHash(podTemplate({ namespace, name, spec, image, tls }))) return desired;
  return reportedTemplate(cluster, statefulSet) ?? desired;
}

/** Returns the operator's template hash, if MembersUpToDate refers to the current generation. */
function reportedTemplate(
  { metadata, status = {} }: AtomicClusterObject,
  statefulSet: StatefulSetObject | undefined,
): string | undefined {
  const condition = conditionOf(status, 'MembersUpToDate');
  if (condition?.observedGeneration !== metadata.generation) return undefined;
  if (condition?.reason === 'RolledBack') return status.failedTemplate;
  return condition?.reason === 'UpToDate'
    ? statefulSet?.metadata.annotations?.[ANNOTATIONS.template]
    : undefined;
}
