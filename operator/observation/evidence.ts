import { quorumOf } from '../api/cluster/voters.ts';
import type { ClaimView, DiskCorruption, Fact, Observed, PodView, VoterView } from './observed.ts';
import {
  hasFailedDisk,
  hasLostDisk,
  learnerOf,
  needsVotersFirst,
  podOf,
  podsExpected,
  SPARE_VOTERS_MIN,
  voterOf,
  votersNeededFirst,
} from './group/membership.ts';
import { isBudgetMiscounted } from './disruption-budget.ts';
import { tlsOutage, lacksUsableCertificate } from './pods/pod-tls.ts';
import { isUpdateWithoutNode, updateNodeWaitMs } from './pods/node-wait.ts';
import { isAtRest } from './pods/placement.ts';
import { isMajorityReady, mayDenyIngress } from './group/reachability.ts';
import { isInConflict } from './group/problems.ts';
import { isTemplatePending, missingPods } from './template/template-state.ts';

/** After a longer unplanned gap between observations, no fact is assumed to have held during the gap. */
const GAP_MAX_MS = 15_000;
/** Requeue delay while no server runs and nothing changes. It bounds how soon a Secret is read again. */
export const BACK_OFF_MS = 30_000;

/** How long a lack of quota or room must last, because Kubernetes frees both after a delay. */
export const QUOTA_DELAY_MS = 10_000;

/** Keys of facts that the planner acts on only after they have held for some time. */
export const diskLostFact = (ordinal: number, incarnation: string): string =>
  `diskLost:${ordinal}:${incarnation}`;
export const diskCorruptFact = (ordinal: number, { incarnation }: DiskCorruption): string =>
  `diskCorrupt:${ordinal}:${incarnation}`;
export const absentFact = (ordinal: number): string => `absent:${ordinal}`;
export const claimLostFact = ({ ordinal, uid }: ClaimView): string => `claimLost:${ordinal}:${uid}`;
export const participatesFact = ({ ordinal, uid }: PodView): string =>
  `participates:${ordinal}:${uid}`;
/** Its time starts again when the pod gets a node. */
export const notReadyFact = ({ ordinal, uid, node }: PodView): string =>
  `notReady:${ordinal}:${uid}${node === undefined ? '' : ':scheduled'}`;
export const rejectedFact = (revision: string): string => `rejected:${revision}`;
/** No pod of this revision participates yet. */
export const updateWaitsFact = (revision: string): string => `updateWaits:${revision}`;
/** The same, although one of these pods has a node. */
export const canaryFact = (revision: string): string => `canary:${revision}`;

/** Returns the keys of the facts that hold in this observation. */
export function observedFacts(observed: Omit<Observed, 'facts' | 'recovery'>): ReadonlySet<string> {
  const withoutFacts = { ...observed, facts: new Map<string, Fact>(), recovery: undefined };
  const lost = observed.claims.filter(({ lost }) => lost).map(claimLostFact);
  return new Set([
    ...groupFacts(withoutFacts),
    ...voterFacts(withoutFacts),
    ...rollFacts(withoutFacts),
    ...podFacts(withoutFacts),
    ...rejectionFacts(withoutFacts),
    ...lost,
    ...(isBudgetMiscounted(observed) ? ['budgetMiscounted'] : []),
  ]);
}

/**
 * Tracks how long each fact has held without interruption. The timers restart when the operator
 * restarts and after a gap between two observations.
 */
export class FactMemory {
  readonly #seen = new Map<string, { readonly sinceMs: number; observations: number }>();
  #observedAtMs = -Infinity;

  /**
   * Records the facts of one observation and returns their durations. `nowMs` is monotonic. For
   * `pauseMs`, the operator has relied on its watches instead of observing, which is not a gap.
   */
  record(seen: ReadonlySet<string>, nowMs: number, pauseMs = 0): ReadonlyMap<string, Fact> {
    if (nowMs - this.#observedAtMs > GAP_MAX_MS + pauseMs) this.#seen.clear();
    this.#observedAtMs = nowMs;
    for (const fact of this.#seen.keys()) if (!seen.has(fact)) this.#seen.delete(fact);
    for (const fact of seen) {
      const known = this.#seen.get(fact);
      if (known === undefined) this.#seen.set(fact, { sinceMs: nowMs, observations: 1 });
      else known.observations++;
    }
    return new Map(
      [...this.#seen].map(([fact, { sinceMs, observations }]) => [
        fact,
        { heldMs: nowMs - sinceMs, observations },
      ]),
    );
  }
}

function groupFacts(observed: Observed): readonly string[] {
  const { group, fence, spec } = observed;
  if (group === undefined) {
    if (observed.skipsRelease === true) return [];
    // Members that the operator cannot contact without a valid certificate are not lost.
    if (spec.hibernate || tlsOutage(observed) !== undefined) return [];
    if (isStoppedByUpdate(observed)) return fewVoters(observed);
    return [
      'noLeader',
      ...(mayDenyIngress(observed) ? ['silent'] : []),
      ...(areAllResponding(observed) && !isMajorityReady(observed) ? ['noLeaderOfAll'] : []),
      ...fewVoters(observed),
    ];
  }
  return [
    ...(fence !== undefined && group.fence > fence ? ['fenceLost'] : []),
    ...(group.fence === fence ? ['fenceHeld'] : []),
    ...fewVoters(observed),
  ];
}

/** An update stops a group of one or two voters. It returns when the pod gets a node or is rolled back. */
function isStoppedByUpdate(observed: Observed): boolean {
  const { status, pods, now } = observed;
  const waits = (pod: PodView): boolean =>
    isUpdateWithoutNode(observed, pod) &&
    Date.parse(now) - Date.parse(pod.unreadySince ?? now) < updateNodeWaitMs(observed);
  return (status.voters ?? Infinity) < SPARE_VOTERS_MIN && pods.some(waits);
}

/** Falls back on the recorded voter count, so that a brief loss of the leader keeps the fact. */
function fewVoters({ group, status, spec }: Observed): readonly string[] {
  const voters = group?.voters.length ?? status.voters ?? Infinity;
  return voters < votersNeededFirst(spec) ? ['fewVoters'] : [];
}

/** Returns whether all scheduled pods respond and form a quorum, so they should elect a leader. */
function areAllResponding({ pods, statefulSet }: Observed): boolean {
  // A server that reports a corrupt disk counts as responding: it is known not to participate.
  const allRespond = pods.every(
    ({ report, corruption, node, deleting }) =>
      !deleting && (report !== undefined || corruption !== undefined || node === undefined),
  );
  const reports = pods.flatMap(({ report }) => report ?? []);
  const voters = Math.max(0, ...reports.map((report) => report.voters.length));
  const isQuorum = reports.length >= quorumOf(voters);
  return allRespond && isQuorum && pods.length >= (statefulSet?.replicas ?? Infinity);
}

function voterFacts(observed: Observed): readonly string[] {
  return (observed.group?.voters ?? []).flatMap((voter) => {
    const pod = podOf(observed, voter.ordinal);
    if (pod === undefined || isUnscheduled(pod)) return absence(observed, voter);
    const incarnation = pod.report?.incarnation ?? '';
    return [
      ...(voter.participating ? [participatesFact(pod)] : []),
      ...(hasLostDisk(voter, pod) ? [diskLostFact(voter.ordinal, incarnation)] : []),
      ...(pod.corruption === undefined ? [] : [diskCorruptFact(voter.ordinal, pod.corruption)]),
    ];
  });
}

/** Returns whether the pod is unscheduled and unresponsive, so its server cannot be running. */
function isUnscheduled({ node, report }: PodView): boolean {
  return node === undefined && report === undefined;
}

/** Returns the absence fact of a voter without a running pod if its volume or that node is gone. */
function absence(observed: Observed, { ordinal, participating }: VoterView): readonly string[] {
  const claim = observed.claims.find((one) => one.ordinal === ordinal);
  const isGone = claim?.lost === true || ordinal >= podsExpected(observed);
  return !participating && isGone ? [absentFact(ordinal)] : [];
}

function podFacts(observed: Observed): readonly string[] {
  const { pods, podRejection, statefulSet } = observed;
  const overQuota = podRejection?.cause === 'quota';
  const unschedulable = pods.some(
    ({ lacksRoom, revision }) => lacksRoom === true && revision === statefulSet?.updateRevision,
  );
  return [
    ...pods.filter(({ ready, deleting }) => !ready && !deleting).map(notReadyFact),
    ...(isTemplatePending(observed) ? ['templatePending'] : []),
    ...(overQuota ? ['overQuota'] : []),
    ...(isAtRest(observed) && pods.some(({ hasFreeNode }) => hasFreeNode) ? ['freeNode'] : []),
    ...((overQuota || unschedulable) && isGrowingFromOne(observed) ? ['noRoomToGrow'] : []),
  ];
}

function isGrowingFromOne(observed: Observed): boolean {
  return observed.group?.voters.length === 1 && needsVotersFirst(observed);
}

/** Returns the rejection fact if pods of the newest revision are rejected or a voter has no pod. */
function rejectionFacts(observed: Observed): readonly string[] {
  const { statefulSet, podRejection, group } = observed;
  const revision = statefulSet?.updateRevision;
  if (revision === undefined || podRejection?.cause === 'claim') return [];
  // Pods of an earlier faulty template may hold the quota until they are restarted.
  if (podRejection?.cause === 'quota' && hasOtherRevision(observed, revision)) return [];
  const lacksVoter = missingPods(observed).some(
    (ordinal) => group === undefined || voterOf(observed, ordinal) !== undefined,
  );
  return lacksVoter || podRejection?.cause === 'template' ? [rejectedFact(revision)] : [];
}

/** Returns whether only the pods of this revision can be the reason that there is no leader. */
function preventsElection(observed: Observed, revision: string): boolean {
  const areIntact = observed.pods.every(({ report }) => report?.joined === true);
  return areIntact && areAllResponding(observed) && !hasOtherRevision(observed, revision);
}

/** Returns whether a pod has neither this revision nor the last good one. */
function hasOtherRevision({ pods, status }: Observed, revision: string): boolean {
  return pods.some((pod) => pod.revision !== revision && pod.revision !== status.lastGoodRevision);
}

/** Returns the facts about pods of the newest revision, if some exist and none of them participates. */
function rollFacts(observed: Observed): readonly string[] {
  const { statefulSet, spec, pods, group } = observed;
  const revision = statefulSet?.updateRevision;
  if (revision === undefined || spec.hibernate) return [];
  // Without a usable certificate, no template would work.
  if (lacksUsableCertificate(observed)) return [];
  // An operator that cannot reach the leader can neither add a new member nor see it participate.
  if (group === undefined && isMajorityReady(observed)) return [];
  // Non-voters count as canaries only if there is no leader or the group is waiting for them.
  const countsNonVoters = group === undefined || needsVotersFirst(observed);
  const updated = pods.filter(
    (pod) =>
      pod.revision === revision &&
      !hasFailedDisk(observed, pod) &&
      !isInConflict(pod) &&
      !(pod.lacksRoom === true && isGrowingFromOne(observed)) &&
      (countsNonVoters || voterOf(observed, pod.ordinal) !== undefined),
  );
  // New members join together, so one that is waiting for another has not failed.
  const someWait = updated.some(({ report }) => report === undefined);
  const works = (pod: PodView): boolean => {
    if (group === undefined)
      return pod.ready || (pod.report !== undefined && !preventsElection(observed, revision));
    const voter = voterOf(observed, pod.ordinal);
    const waits = someWait && pod.report?.joined === false;
    if (voter !== undefined) return voter.participating && pod.ready;
    return learnerOf(observed, pod)?.responsive ?? waits;
  };
  if (updated.length === 0 || updated.some(works)) return [];
  const hasNode = updated.some(({ node }) => node !== undefined);
  return [updateWaitsFact(revision), ...(hasNode ? [canaryFact(revision)] : [])];
}
