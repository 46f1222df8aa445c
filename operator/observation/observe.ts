import type { ReplicaStatus } from '../../client/admin/index.ts';
import { supersedes } from '../../common/model/lineage-path.ts';
import { atomicClusterSpecSchema } from '../api/cluster/cluster-spec.ts';
import { ANNOTATIONS, ordinalOf, ordinalOfPeer, type ClusterName } from '../api/names.ts';
import { recordedReference, serverImage, type ImageName } from '../resources/image.ts';
import type { PodTemplate } from '../resources/stateful-set.ts';
import { hasDefaultMemory } from './template/default-memory.ts';
import { checkedTemplate } from './template/checked-template.ts';
import { budgetView, evictionStateOf } from './disruption-budget.ts';
import { groupView, memberReport } from './group/group-view.ts';
import { claimView, podView, statefulSetView } from './kubernetes-view.ts';
import { mayRespond, serverContainerOf, type ClusterObjects } from './kubernetes-objects.ts';
import { withoutSupersededGroup } from './group/lineage.ts';
import { budgetBytesOf, smallestBudgetBytes } from './template/memory-budget.ts';
import { releaseRejection, skipsRelease } from './template/skipped-release.ts';
import type { DiskCorruption, Observed, PodView, ProblemView } from './observed.ts';
import { hasPortableVolume } from './node-fit.ts';
import { isSingleZone, placementOf } from './pods/placement.ts';
import {
  terminationsOf,
  withCauses,
  withForeignData,
  withImageProblem,
} from './pods/pod-causes.ts';
import { desiredTls, offersTls, transportOf } from './pods/pod-tls.ts';
import { problemViews, type ProblemReport } from './group/problems.ts';
import type { CallErrors, InspectedReplica, Replicas } from './group/replicas.ts';
import { exposesResp } from './template/resp-port.ts';
import { desiredSize } from './pods/claim-state.ts';
import { withPostponedHibernation } from './pods/deleted-claims.ts';
import { imageDisagreement, withRecordedChoices } from './template/recorded-choices.ts';
import type { TlsChoice } from './tls-choice.ts';
import { withVolumeAccess } from './pods/volume-access.ts';

/** Thrown when an object changed after it was observed. No action was taken; reconcile again. */
export class StaleObservation extends Error {
  override readonly name = 'StaleObservation';
}

/** The planner's input, without facts and recovery, plus the data needed to execute an action. */
export type Observation = Omit<Observed, 'facts' | 'recovery'> & {
  readonly template: PodTemplate;
  /** IP addresses of the running pods, by ordinal. */
  readonly addresses: ReadonlyMap<number, string>;
};

/** Observes one cluster: Kubernetes state from `objects`, Raft state by querying its servers. */
export async function observe(
  objects: ClusterObjects,
  {
    replicas,
    fence,
    expansionRejection,
    monitored,
    tlsChoice,
    certificate,
    recovery,
    operatorImage,
    isEmpty = false,
    now,
  }: {
    readonly replicas: Replicas;
    readonly fence: number | undefined;
    readonly monitored: Observed['monitored'];
    readonly tlsChoice: TlsChoice;
    readonly certificate?: Observed['certificate'];
    /** The current or most recent recovery, as it was before this reconciliation. */
    readonly recovery?: Observed['recovery'];
    readonly expansionRejection: (size: string) => string | undefined;
    /** Supplies the parts of the server image that neither the spec nor the status names. */
    readonly operatorImage: ImageName;
    /** The result of `startsEmpty`. */
    readonly isEmpty?: boolean;
    readonly now: Date;
  },
): Promise<Observation> {
  const { cluster } = objects;
  const { name, namespace = '', annotations, deletionTimestamp, generation } = cluster.metadata;
  const spec = { ...atomicClusterSpecSchema.parse(cluster.spec ?? {}), tls: tlsChoice.settings };
  const status = { ...withRecordedChoices(objects), tlsMode: tlsChoice.record };
  const tls = desiredTls(objects, spec, certificate);
  const source = {
    namespace,
    name,
    spec,
    image: serverImage(spec, status, operatorImage),
    tls,
    hasDefaultMemory: hasDefaultMemory(status, spec, isEmpty),
  };
  const servers = await queryServers(objects, replicas);
  const pods = podViews(objects, servers, spec, now);
  const rejection =
    tlsChoice.rejection ??
    imageDisagreement(objects, spec) ??
    releaseRejection({ name, pods }, source.image, operatorImage);
  const skips = skipsRelease(objects, status, { desired: source.image, own: operatorImage });
  const desired = await checkedTemplate(source, objects, {
    rejection,
    recordedImage: recordedReference(status),
    skipsRelease: skips,
    readUsage: () => usedBytes(servers, replicas),
  });
  const claims = objects.claims
    .flatMap((claim) => claimView(objects, claim) ?? [])
    .sort((a, b) => a.ordinal - b.ordinal);
  const observation: Observation = {
    namespace,
    name,
    spec,
    status,
    fence,
    ...desired,
    skipsRelease: skips,
    isTlsModeUnknown: tlsChoice.isUnknown === true,
    transport: transportOf(objects, desired.template.spec),
    offersTls: spec.tls !== undefined && offersTls(objects, desired.template.spec),
    memoryBudgetBytes: smallestBudgetBytes(objects, desired.template.spec),
    exposesResp: exposesResp(objects, spec),
    monitored,
    certificate,
    expansionRejection: expansionRejection(desiredSize({ claims, spec, status })),
    uid: cluster.metadata.uid,
    generation: generation ?? 0,
    deleting: deletionTimestamp !== undefined,
    adoptClusterId: annotations?.[ANNOTATIONS.adoptClusterId],
    acceptHistory: annotations?.[ANNOTATIONS.acceptHistory],
    statefulSet: statefulSetView(objects.statefulSet),
    pods,
    isSingleZone: isSingleZone(objects),
    terminations: terminationsOf(objects, spec),
    claims,
    budget: budgetView(objects.budget, cluster.metadata.uid),
    group:
      servers.leader === undefined ? undefined : groupView({ namespace, name }, servers.leader),
    addresses: servers.addresses,
    now: now.toISOString(),
  };
  return withPostponedHibernation(withoutSupersededGroup(observation, recovery));
}

type Servers = CallErrors & {
  readonly addresses: ReadonlyMap<number, string>;
  readonly statuses: ReadonlyMap<number, ReplicaStatus>;
  /** Reports of servers that are running but cannot start from their disks. */
  readonly inspected: ReadonlyMap<number, InspectedReplica>;
  readonly leader: ReplicaStatus | undefined;
};

async function queryServers(
  { cluster, pods }: ClusterObjects,
  replicas: Replicas,
): Promise<Servers> {
  const { namespace = '' } = cluster.metadata;
  const name: ClusterName = { namespace, name: cluster.metadata.name };
  const addresses = new Map<number, string>();
  for (const pod of pods) {
    const ordinal = ordinalOf(name.name, pod.metadata.name);
    const ip = pod.status?.podIP;
    if (ordinal !== undefined && ip !== undefined && mayRespond(pod)) addresses.set(ordinal, ip);
  }
  replicas.keepOnly(new Set(addresses.values()));
  const statuses = new Map<number, ReplicaStatus>();
  const inspected = new Map<number, InspectedReplica>();
  await Promise.all(
    [...addresses].map(async ([ordinal, ip]) => {
      const status = await replicas.status(ip);
      // The IP address may have been reassigned to another pod.
      if (status === undefined || ordinalOfPeer(name, status.peerId) !== ordinal) return;
      if ('corruption' in status) inspected.set(ordinal, status);
      else statuses.set(ordinal, status);
    }),
  );
  const leader = await confirmedLeader(statuses, addresses, (ip) =>
    replicas.confirmed(ip, cluster.status?.watermark?.position),
  );
  return { addresses, statuses, inspected, leader, ...replicas.takeErrors() };
}

/**
 * Returns the status of the leader with the highest term, if a quorum confirms it. The newer
 * lineage takes precedence, because a majority that a reset superseded may still have a leader.
 */
async function confirmedLeader(
  statuses: ReadonlyMap<number, ReplicaStatus>,
  addresses: ReadonlyMap<number, string>,
  confirm: (ip: string) => Promise<ReplicaStatus | undefined>,
): Promise<ReplicaStatus | undefined> {
  const leaders = [...statuses].filter(([, { state }]) => state === 'LEADER');
  leaders.sort(([, a], [, b]) => byLineage(a.lineage, b.lineage) || b.term - a.term);
  const [first] = leaders;
  const ip = first === undefined ? undefined : addresses.get(first[0]);
  if (first === undefined || ip === undefined) return undefined;
  const confirmed = await confirm(ip);
  return confirmed?.peerId === first[1].peerId ? confirmed : undefined;
}

/** Takes the largest report, because a member that is catching up has only part of the keys. */
async function usedBytes(
  { addresses, statuses }: Servers,
  replicas: Replicas,
): Promise<number | undefined> {
  const joined = [...addresses].filter(([ordinal]) => statuses.get(ordinal)?.joined);
  const reports = await Promise.all(joined.map(([, ip]) => replicas.usedBytes(ip)));
  const known = reports.filter((bytes) => bytes !== undefined);
  return known.length === 0 ? undefined : Math.max(...known);
}

function byLineage(a: string, b: string): number {
  if (supersedes(a, b)) return -1;
  return supersedes(b, a) ? 1 : 0;
}

function podViews(
  objects: ClusterObjects,
  { addresses, statuses, inspected, rejections, failures }: Servers,
  spec: Observed['spec'],
  now: Date,
): readonly PodView[] {
  const { cluster, pods } = objects;
  const { name, namespace = '' } = cluster.metadata;
  const clusterName: ClusterName = { namespace, name };
  const reports = [...statuses.values(), ...[...inspected.values()].map(corruptDiskReport)];
  return pods
    .flatMap((pod) => {
      const view = podView(name, pod, now);
      if (view === undefined) return [];
      const status = statuses.get(view.ordinal);
      const corruption = corruptionOf(inspected.get(view.ordinal));
      const detected = problemViews(clusterName, view.ordinal, reports);
      const problem = corruption && `its disk cannot be used: ${corruption.reason}`;
      const ip = addresses.get(view.ordinal) ?? '';
      const invalidReport = rejections.get(ip);
      const reported = {
        ...view,
        ...placementOf(objects, pod),
        ...evictionStateOf(pod, objects.budget),
        hasPortableVolume: hasPortableVolume(objects, pod.metadata.name),
        image: serverContainerOf(pod.spec)?.image,
        allowedBudgetBytes: budgetBytesOf(pod.spec),
        corruption,
        invalidReport,
        callFailure: failures.get(ip),
        problem: view.problem ?? problem ?? invalidReport,
        report: status && memberReport(clusterName, status),
        detected,
        diskFull: status && (status.diskFull || detected.some(isDiskFull)),
      };
      const explained = withCauses(withImageProblem(reported, pod), pod, spec);
      return [withVolumeAccess(withForeignData(explained, pod), pod)];
    })
    .sort((a, b) => a.ordinal - b.ordinal);
}

function isDiskFull({ kind, active }: ProblemView): boolean {
  return kind === 'DiskFull' && active;
}

function corruptionOf(replica: InspectedReplica | undefined): DiskCorruption | undefined {
  if (replica === undefined) return undefined;
  const { incarnation, corruption: reason, lineage, committedIndex } = replica;
  return { incarnation, reason, lineage, committedIndex };
}

/** Lists the corruption that keeps a server from starting among its problems. */
function corruptDiskReport({ peerId, problems, corruption }: InspectedReplica): ProblemReport {
  const corrupt = { kind: 'StorageCorrupt', peer: '', message: corruption, active: true };
  return { peerId, problems: [...problems, corrupt] };
}
