import {
  containerStatusOf,
  isReady,
  isServerRunning,
  type ClusterObjects,
  type NodeObject,
  type PodObject,
} from '../../observation/kubernetes-objects.ts';
import { recordedVoters } from '../../observation/group/membership.ts';
import type { ClaimView, Observed, PodView } from '../../observation/observed.ts';
import { CONTAINERS, podName } from '../../api/names.ts';
import type {
  DiskReport,
  Inventory,
  ObservedClaim,
  ObservedMember,
  ObservedPod,
} from './inventory.ts';

const OUT_OF_SERVICE = 'node.kubernetes.io/out-of-service';
const SLOW_START_MS = 60_000;

/** The observed state before facts and the recovery are derived from it. */
type RawObservation = Omit<Observed, 'facts' | 'recovery'>;

/** Combines the members' Kubernetes objects and disk reports into an inventory. */
export function collectInventory(
  observed: RawObservation,
  objects: Pick<ClusterObjects, 'pods' | 'nodesByName'>,
  reports: ReadonlyMap<number, DiskReport>,
): Inventory {
  const { namespace, name, status, now } = observed;
  const lineage = status.lineage?.id ?? '';
  const recorded = new Set(recordedVoters(observed));
  const ordinals = new Set([
    ...recorded,
    ...reportedVoters(observed, reports),
    ...observed.pods.map(({ ordinal }) => ordinal),
    ...observed.claims.map(({ ordinal }) => ordinal),
  ]);
  const member = (ordinal: number): ObservedMember => {
    const pod = observed.pods.find((one) => one.ordinal === ordinal);
    const claim = observed.claims.find((one) => one.ordinal === ordinal);
    const report = reports.get(ordinal);
    return {
      ordinal,
      name: podName(name, ordinal),
      votes: recorded.has(ordinal),
      report,
      pod: pod && observedPod(pod, objects, podName(name, ordinal), now),
      claim: claim && observedClaim(claim),
      volume: undefined,
    };
  };
  return {
    namespace,
    name,
    now,
    clusterID: status.clusterID ?? '',
    lineage,
    configurationIndex: status.configurationIndex ?? 0,
    replicas: observed.spec.replicas,
    // Ignore a watermark of an older lineage: this lineage may lack entries committed there.
    watermark: status.watermark?.lineage === lineage ? status.watermark : undefined,
    conflictingDisks: conflictingDisks(observed, reports),
    hasBackup: status.backup?.lastComplete !== undefined,
    members: [...ordinals].sort((a, b) => a - b).map(member),
  };
}

function conflictingDisks(
  { status }: RawObservation,
  reports: ReadonlyMap<number, DiskReport>,
): Inventory['conflictingDisks'] {
  const { historyConflict: conflict, lineage } = status;
  if (conflict === undefined || conflict.lineage !== lineage?.id) return undefined;
  const listed = conflict.disks.map(({ incarnation }) => incarnation);
  if (conflict.acceptedAt === undefined) return listed;
  // The quorum can be lost between the decision and the replacement of these disks.
  const present = [...reports.values()].map(({ incarnation }) => incarnation);
  const remaining = listed.filter((incarnation) => present.includes(incarnation));
  return remaining.length > 0 ? remaining : undefined;
}

/** Returns the ordinals of the voters listed on any disk of the lost lineage. */
function reportedVoters(
  { status }: RawObservation,
  reports: ReadonlyMap<number, DiskReport>,
): readonly number[] {
  return [...reports.values()]
    .filter((report) => report.lineage === status.lineage?.id)
    .flatMap(({ voters, outgoing }) => [...voters, ...outgoing]);
}

function observedPod(
  view: PodView,
  { pods, nodesByName }: Pick<ClusterObjects, 'pods' | 'nodesByName'>,
  name: string,
  now: string,
): ObservedPod {
  const { uid, node, ready, deleting, problem: error } = view;
  const live = pods.find(({ metadata }) => metadata.name === name);
  const known = node === undefined ? undefined : nodesByName?.get(node);
  const mayProgress = error === undefined && !deleting && (known === undefined || isReady(known));
  return {
    uid,
    node,
    ready,
    deleting,
    error,
    nodeGone: nodesByName !== undefined && node !== undefined && isGone(known),
    nodeReady: isReady(known),
    running: live !== undefined && isServerRunning(live),
    starting: mayProgress && live !== undefined && isStarting(live, view, now),
    hasRun: live === undefined || hasRun(live),
  };
}

/** A server on a busy node can pass its startup probe and still respond too slowly for a while. */
function isStarting(pod: PodObject, { unreadySince }: PodView, now: string): boolean {
  const { started, state } = containerStatusOf(pod, CONTAINERS.server) ?? {};
  if (state?.running === undefined) return pod.status?.phase === 'Pending';
  const startedAtMs = Date.parse(state.running.startedAt ?? '');
  const wasNeverReady = Date.parse(unreadySince ?? '') <= startedAtMs;
  return started === false || (wasNeverReady && Date.parse(now) - startedAtMs < SLOW_START_MS);
}

function isGone(node: NodeObject | undefined): boolean {
  return node?.spec?.taints?.some(({ key }) => key === OUT_OF_SERVICE) ?? node === undefined;
}

function hasRun(pod: PodObject): boolean {
  const { state, lastState } = containerStatusOf(pod, CONTAINERS.server) ?? {};
  return [state?.running, state?.terminated, lastState?.terminated].some(
    (one) => one !== undefined,
  );
}

function observedClaim({ uid, bound, lost, deleting, quarantinedAt }: ClaimView): ObservedClaim {
  return { uid, bound, lost, deleting, quarantined: quarantinedAt !== undefined };
}
