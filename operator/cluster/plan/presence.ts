import { conditionOf } from '../../api/conditions/condition.ts';
import { afterLast, podsNeeded } from '../../observation/group/membership.ts';
import type { Observed } from '../../observation/observed.ts';
import { explained, findingOf, type Finding } from '../diagnose/finding.ts';
import { majorityLoss } from '../diagnose/outage.ts';
import type { Plan } from './action.ts';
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

/**
 * Plans for a group without a leader, in which no member is removed, replaced or added. Only two
 * repairs are allowed: restarting broken pods with a new template that may fix them, and expanding
 * volumes.
 */
export function planWithoutLeader(
  observed: Observed,
  problems: readonly Finding[],
): Plan | undefined {
  if (observed.group !== undefined) return undefined;
  const repair = planTemplateFix(observed) ?? planExpansion(observed);
  if (repair !== undefined) return repair;
  const approval = planApproval(observed) ?? planVerification(observed);
  if (approval !== undefined) return approval;
  const blockedBy = findingOf(problems, 'MembersUnreachable') ?? majorityLoss(observed);
  return {
    ...gate('Repair', 'no leader is confirmed by a quorum'),
    ...(blockedBy && { blockedBy }),
  };
}

/** A restored cluster has no lineage, so it would seem to be starting while its plan awaits approval. */
function planApproval({ name, namespace, spec, status, recovery }: Observed): Plan | undefined {
  if (status.lineage !== undefined || recovery?.state !== 'Planned') return undefined;
  if (spec.bootstrap?.policy === 'RestoreIfPresent') return undefined;
  const message = `${recovery.name} needs an approval: see kubectl atomic recover plan ${name} -n ${namespace}`;
  return { ...gate('Recover', message), blockedBy: explained('QuorumLost', message) };
}

/** RestoreIfPresent needs no administrator, even if its backup takes longer to verify than the grace period. */
function planVerification({ spec, status, recovery }: Observed): Plan | undefined {
  if (status.lineage !== undefined || recovery?.state !== 'Detected') return undefined;
  const isStalled = conditionOf(status, 'Stalled')?.reason === 'QuorumLost';
  if (spec.bootstrap?.policy !== 'RestoreIfPresent' || isStalled) return undefined;
  return gate('Recover', `${recovery.name}: ${recovery.message}`);
}
