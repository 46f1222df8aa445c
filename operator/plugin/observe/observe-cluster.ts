import { atomicClusterSpecSchema, type AtomicClusterStatus } from '../../api/atomic-cluster.ts';
import { conditionOf } from '../../api/condition.ts';
import type { Plan } from '../../cluster/plan/action.ts';
import { observedFacts } from '../../observation/evidence.ts';
import type {
  AtomicClusterObject,
  ClaimObject,
  ClusterObjects,
  PodObject,
  StatefulSetObject,
  VolumeObject,
} from '../../observation/kubernetes-objects.ts';
import { observe, type Observation } from '../../observation/observe.ts';
import type { Observed } from '../../observation/observed.ts';
import { plan } from '../../cluster/plan/plan.ts';
import { isCertificateReason, desiredTls } from '../../observation/pod-tls.ts';
import { statusOf } from '../../cluster/status/status.ts';
import { viewOf } from '../../recovery/recovery-object.ts';
import type { KubernetesObject } from '../../controller/kubernetes-object.ts';
import { imageName, serverImage, type ImageName } from '../../resources/image.ts';
import { ANNOTATIONS, hostOf, LABELS, ordinalOf } from '../../resources/names.ts';
import { CLAIMS, NODES, PODS, STATEFUL_SETS, VOLUMES } from '../../resources/resource-types.ts';
import { podTemplate, templateHash } from '../../resources/stateful-set.ts';
import { readPages, type Pages } from '../kube/status-page.ts';
import type { PluginPorts, PodKey } from '../dependencies.ts';
import { listRecoveries, recoveryRight, underWay } from '../recover/find-recovery.ts';
import { Rights, type Right } from '../kube/permissions.ts';
import { seenReplicas } from './observed-group.ts';

/** What the operator would observe and plan, as far as the user's permissions allow. */
export type Look = {
  readonly cluster: AtomicClusterObject;
  readonly observed: Observed;
  readonly plan: Plan;
  /** Computed from the observation, or the operator's recorded status if `isComplete` is false. */
  readonly status: Omit<AtomicClusterStatus, 'conditions'>;
  readonly pages: Pages;
  /** Whether all namespaced Kubernetes objects that the planner needs could be read. */
  readonly isWhole: boolean;
  readonly missingRights: readonly Right[];
};

/** Hypothetical changes to the spec. */
export type Goal = {
  readonly replicas?: number | undefined;
  readonly version?: string | undefined;
};

/** Observes one cluster. With `volumes`, also checks whether the nodes of its volumes exist. */
export async function lookAt(
  cluster: AtomicClusterObject,
  ports: PluginPorts,
  { volumes = false, goal = {} }: { readonly volumes?: boolean; readonly goal?: Goal } = {},
): Promise<Look> {
  const rights = new Rights();
  const { namespace = '' } = cluster.metadata;
  const objects = await readObjects(cluster, ports, { rights, volumes });
  const recovery = await readRecovery(cluster, ports, rights);
  const isWhole = rights.missing.every(({ namespace: where }) => where === undefined);
  const pages = await readPages(runningPods(objects, namespace), ports, rights);
  const wanted = { ...objects, cluster: withGoal(cluster, goal) };
  using replicas = seenReplicas(cluster, objects.pods, pages.read);
  const observation = await observe(wanted, {
    replicas,
    fence: 0,
    monitored: undefined,
    now: ports.clock.wallTime(),
    expansionRejection: () => growthRefusal(cluster),
    certificate: toldCertificate(cluster),
    recovery,
    image: (spec, status) => serverImage(spec, status, liveImage(objects.statefulSet)),
  });
  const template = wantedTemplate(observation, cluster, objects);
  const seen = { ...observation, templateHash: template, recovery };
  const observed = { ...seen, facts: justSeen(seen) };
  const next = plan(observed);
  const status = isWhole ? statusOf(observed, next) : (cluster.status ?? {});
  const { missing: missingRights } = rights;
  return { cluster, observed, plan: next, status, pages, isWhole, missingRights };
}

function justSeen(observed: Omit<Observed, 'facts'>): Observed['facts'] {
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
  { api }: PluginPorts,
  rights: Rights,
): Promise<Observed['recovery']> {
  if (conditionOf(status, 'RecoveryRequired')?.status !== 'True') return undefined;
  const all = await rights.attempt(recoveryRight('list', namespace), () =>
    listRecoveries({ namespace, name }, api),
  );
  return viewOf(underWay(all ?? []));
}

async function readObjects(
  cluster: AtomicClusterObject,
  { api }: PluginPorts,
  { rights, volumes }: { readonly rights: Rights; readonly volumes: boolean },
): Promise<ClusterObjects> {
  const { name, namespace = '' } = cluster.metadata;
  const where = { namespace, labelSelector: `${LABELS.cluster}=${name}` };
  const right = (verb: string, resource: string): Right => ({ verb, resource, namespace });
  const [statefulSet, pods, claims] = await Promise.all([
    rights.attempt(right('get', 'statefulsets.apps'), () =>
      api.get<StatefulSetObject>(STATEFUL_SETS, { namespace, name }),
    ),
    rights.attempt(right('list', 'pods'), () => api.list<PodObject>(PODS, where)),
    rights.attempt(right('list', 'persistentvolumeclaims'), () =>
      api.list<ClaimObject>(CLAIMS, where),
    ),
  ]);
  const found = {
    cluster,
    statefulSet,
    pods: (pods?.items ?? []).filter(({ metadata }) => metadata.name.startsWith(`${name}-`)),
    claims: claims?.items ?? [],
  };
  const lookup = volumes ? await readVolumes(found.claims, api, rights) : undefined;
  return { ...found, volumes: lookup?.volumes, nodes: lookup?.nodes, nodesByName: undefined };
}

/** Reads the volumes and nodes. Returns undefined without permission, so node loss is unknown. */
async function readVolumes(
  claims: readonly ClaimObject[],
  api: PluginPorts['api'],
  rights: Rights,
): Promise<Pick<ClusterObjects, 'volumes' | 'nodes'> | undefined> {
  const nodes = await rights.attempt({ verb: 'list', resource: 'nodes' }, () => api.list(NODES));
  const volumes = await rights.attempt({ verb: 'get', resource: 'persistentvolumes' }, () =>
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
  const running = pods.filter(({ status }) => status?.phase === 'Running');
  return new Map<number, PodKey>(
    running.flatMap(({ metadata: { name } }) => {
      const ordinal = ordinalOf(cluster.metadata.name, name);
      return ordinal === undefined ? [] : [[ordinal, { namespace, name }] as const];
    }),
  );
}

function growthRefusal({ status }: AtomicClusterObject): string | undefined {
  return status?.conditions?.find(({ reason }) => reason === 'ExpansionRejected')?.message;
}

/** Takes the certificate state from the TLSReady condition, so the user needs no Secret access. */
function toldCertificate({ status }: AtomicClusterObject): Observed['certificate'] {
  const { reason = '', message = '' } = conditionOf(status, 'TLSReady') ?? {};
  return isCertificateReason(reason) ? { reason, message } : undefined;
}

type WithImage = StatefulSetObject & {
  readonly spec?: {
    readonly template?: {
      readonly spec?: { readonly containers?: readonly { readonly image?: string }[] };
    };
  };
};

/** Returns the StatefulSet's image, which is the operator's default if the spec names none. */
function liveImage(statefulSet: WithImage | undefined): ImageName {
  return imageName(statefulSet?.spec?.template?.spec?.containers?.[0]?.image ?? '');
}

/**
 * Returns the hash of the pod template that the operator would use. The operator's version may
 * build templates differently from this plugin, so a goal that does not affect the pods keeps the
 * operator's hash.
 */
function wantedTemplate(
  { namespace, name, templateHash: wanted, certificate }: Observation,
  cluster: AtomicClusterObject,
  objects: ClusterObjects,
): string {
  const { statefulSet } = objects;
  const { spec: input = {}, status = {} } = cluster;
  const spec = atomicClusterSpecSchema.parse(input);
  const image = serverImage(spec, status, liveImage(statefulSet));
  const tls = desiredTls(objects, spec, certificate);
  if (wanted !== templateHash(podTemplate({ namespace, name, spec, image, tls }))) return wanted;
  return toldTemplate(cluster, statefulSet) ?? wanted;
}

/** Returns the operator's template hash, if MembersUpToDate refers to the current generation. */
function toldTemplate(
  { metadata, status = {} }: AtomicClusterObject,
  statefulSet: StatefulSetObject | undefined,
): string | undefined {
  const told = conditionOf(status, 'MembersUpToDate');
  if (told?.observedGeneration !== metadata.generation) return undefined;
  if (told?.reason === 'RolledBack') return status.failedTemplate;
  return told?.reason === 'UpToDate'
    ? statefulSet?.metadata.annotations?.[ANNOTATIONS.template]
    : undefined;
}
