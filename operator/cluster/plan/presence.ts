import { conditionOf, recordedQuorumLoss } from '../../api/conditions/condition.ts';
import { durationMs } from '../../api/fields/duration.ts';
import type { Plan } from './action.ts';
import { supersedes } from '../../../common/model/lineage-path.ts';
import { lineageStarted, lineageOf } from '../../observation/group/lineage.ts';
import type { Observed } from '../../observation/observed.ts';
import { afterLast, podsNeeded } from '../../observation/group/membership.ts';
import {
  isMajorityReady,
  unreachableText,
  withIngressRemedy,
} from '../../observation/group/reachability.ts';
import { planTemplateFix } from './pod-repair.ts';
import { podLimit } from './room.ts';
import { planExpansion } from './volumes.ts';
import { REQUEUE_IDLE_MS, gate, act } from './waiting.ts';

/** Stops all pods for hibernation. `planPods` later restarts them together, to form a quorum. */
export function planHibernation(observed: Observed): Plan | undefined {
  const { spec, statefulSet } = observed;
  if (!spec.hibernate || statefulSet === undefined) return undefined;
  if (statefulSet.replicas === 0) return { requeueAfterMs: REQUEUE_IDLE_MS };
  return act('Hibernate', 'stopping all pods', { type: 'setReplicas', replicas: 0 });
}

/**
 * Keeps a cluster that skips a release from waking until its StatefulSet has the new template. Any
 * other template is rolled out after waking, where one member tries it first.
 */
export function planSkippedRelease(observed: Observed): Plan | undefined {
  const { skipsRelease, statefulSet, templateHash, pods, status } = observed;
  if (skipsRelease !== true) return undefined;
  if (pods.length > 0) return gate('Roll', 'waiting for the pods of the earlier release to stop');
  if ((observed.specRejection ?? observed.templateRejection) !== undefined)
    return gate('Roll', 'the members stay stopped until the spec is corrected');
  if ((status.lastGoodRevision ?? status.failedTemplate) !== undefined)
    return gate('Roll', 'recording that the upgrade cannot be rolled back');
  if (statefulSet?.templateHash === templateHash) return undefined;
  return act('Roll', 'applying the new release to all members at once', { type: 'applyTemplate' });
}

/**
 * Ensures that every member has a pod, undoing a manual scale-down or deletion of the StatefulSet.
 */
export function planPods(observed: Observed): Plan | undefined {
  const { statefulSet } = observed;
  const needed = Math.min(podsNeeded(observed), podLimit(observed) ?? Infinity);
  const message = `the members need ${needed} pods`;
  if (statefulSet === undefined) {
    // Pods of a deleted StatefulSet may still vote in a membership change that is in progress.
    const replicas = Math.max(needed, afterLast(observed.pods.map(({ ordinal }) => ordinal)));
    return act('Repair', message, { type: 'createStatefulSet', replicas });
  }
  if (statefulSet.deleting) return gate('Repair', message);
  if (statefulSet.replicas >= needed) return undefined;
  return act('Repair', message, { type: 'setReplicas', replicas: needed });
}

/** Stalls the cluster unless all disks belong to the same cluster and lineage. */
export function planLineage(observed: Observed): Plan | undefined {
  const { group, pods, status, name } = observed;
  const clusterId = status.clusterID ?? group?.clusterId;
  const known = [lineageOf(observed), lineageStarted(observed)].filter((one) => one !== undefined);
  const foreign = (own: string): boolean =>
    own !== '' && clusterId !== undefined && own !== clusterId;
  const isUnknownLineage = (own: string): boolean =>
    own !== '' &&
    known.length > 0 &&
    // A lineage that the active one has superseded is expected and is not an inconsistency.
    !known.some((expected) => own === expected || supersedes(expected, own));
  const mismatchedPod = pods.find(
    ({ report }) =>
      report !== undefined &&
      (foreign(report.clusterId) || (report.joined && isUnknownLineage(report.lineage))),
  );
  const groupMismatches =
    group !== undefined && (foreign(group.clusterId) || isUnknownLineage(group.lineage));
  if (mismatchedPod === undefined && !groupMismatches) return undefined;
  const subject = mismatchedPod === undefined ? 'the leader' : `${name}-${mismatchedPod.ordinal}`;
  const message =
    `${subject} does not belong to cluster ${clusterId ?? ''} or to its history (lineage). ` +
    'The operator makes no changes. Delete no volume, and inspect the member with atomic ' +
    'admin status';
  return { stalled: { reason: 'LineageInconsistent', message }, requeueAfterMs: REQUEUE_IDLE_MS };
}

/**
 * Plans for a group without a leader, in which no member is removed, replaced or added. Only two
 * repairs are allowed: restarting broken pods with a new template that may fix them, and expanding
 * volumes.
 */
export function planWithoutLeader(observed: Observed): Plan | undefined {
  const { group, spec, status, facts } = observed;
  if (group !== undefined) return undefined;
  const repair = planTemplateFix(observed) ?? planExpansion(observed);
  if (repair !== undefined) return repair;
  const approval = planApproval(observed) ?? planVerification(observed);
  if (approval !== undefined) return approval;
  const graceMs = durationMs(spec.disasterRecovery.quorumLossGracePeriod);
  const isOverdue = (facts.get('noLeader')?.heldMs ?? 0) >= graceMs;
  const next = gate('Repair', 'no leader is confirmed by a quorum');
  if (isMajorityReady(observed)) return planUnreachable(observed, isOverdue) ?? next;
  // A restarted operator has forgotten for how long the leader has been missing.
  if (!isOverdue && recordedQuorumLoss(status) === undefined) return next;
  const message =
    'a majority of the members has been unavailable for longer than the grace period, so ' +
    'the cluster cannot serve. The operator takes no destructive action. Restore the ' +
    "members' nodes and original volumes, never older copies. If you cannot, recover the " +
    'cluster (docs/runbooks/recovery.md)';
  return {
    ...next,
    stalled: { reason: 'QuorumLost', message: withIngressRemedy(observed, message) },
  };
}

function planUnreachable(observed: Observed, isOverdue: boolean): Plan | undefined {
  const message = unreachableText(observed);
  if (message === undefined) return undefined;
  const reason = 'MembersUnreachable';
  const isReported = conditionOf(observed.status, 'Stalled')?.reason === reason;
  return {
    ...gate('Repair', message),
    ...((isOverdue || isReported) && { stalled: { reason, message } }),
  };
}

/** A restored cluster has no lineage, so it would seem to be starting while its plan awaits approval. */
function planApproval({ spec, status, recovery }: Observed): Plan | undefined {
  if (status.lineage !== undefined || recovery?.state !== 'Planned') return undefined;
  if (spec.bootstrap?.policy === 'RestoreIfPresent') return undefined;
  const message = `${recovery.name} needs an approval: see the RecoveryRequired condition`;
  return { ...gate('Recover', message), stalled: { reason: 'QuorumLost', message } };
}

/** RestoreIfPresent needs no administrator, even if its backup takes longer to verify than the grace period. */
function planVerification({ spec, status, recovery }: Observed): Plan | undefined {
  if (status.lineage !== undefined || recovery?.state !== 'Detected') return undefined;
  const isStalled = status.conditions?.some(({ reason }) => reason === 'QuorumLost') === true;
  if (spec.bootstrap?.policy !== 'RestoreIfPresent' || isStalled) return undefined;
  return gate('Recover', `${recovery.name}: ${recovery.message}`);
}
