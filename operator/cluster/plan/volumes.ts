import { quantityBytes } from '../../api/fields/quantity.ts';
import { claimName } from '../../api/names.ts';
import type { OperationType, Plan } from './action.ts';
import type { ClaimView, Observed } from '../../observation/observed.ts';
import { REQUEUE_IDLE_MS, act, blocked, REQUEUE_SOON_MS } from './waiting.ts';
import { durationMs } from '../../api/fields/duration.ts';
import {
  desiredSize,
  isClaimTemplateOutdated,
  isTemplateClassOutdated,
  reachedSize,
  undersizedClaims,
} from '../../observation/pods/claim-state.ts';
import { isForeignClaim, podOf, voterOf } from '../../observation/group/membership.ts';
import { hasLastingQuorum } from '../../observation/group/problems.ts';
import { expansionRemedy, rejectedExpansion } from '../diagnose/storage.ts';

/**
 * Expands the volumes, then updates the StatefulSet, which would otherwise create volumes of the old
 * size. A new storage class comes first, because it replaces the volumes, which may not be expandable.
 */
export function planVolumes(observed: Observed): Plan | undefined {
  if (isTemplateClassOutdated(observed)) return planClaimTemplate(observed, 'Replace');
  return planSizes(observed) ?? planClaimTemplate(observed, 'Grow');
}

/** Expands the volumes to the desired size, one at a time and while members keep running. */
function planSizes(observed: Observed): Plan | undefined {
  const { name } = observed;
  const size = desiredSize(observed);
  const undersized = undersizedClaims(observed);
  const growing = undersized.find((claim) => isGrowing(claim) && !mayRequestLess(claim, size));
  if (growing !== undefined) {
    const text = growing.growth ?? 'waiting for the storage driver to expand it';
    const remedy = growing.hasFailedToGrow === true ? `; ${expansionRemedy(observed)}` : '';
    return wait('Grow', `${claimName(name, growing.ordinal)}: ${text}${remedy}`);
  }
  const [first] = undersized;
  if (first === undefined) return undefined;
  const blockedBy = rejectedExpansion(observed);
  if (blockedBy !== undefined) return blocked(blockedBy);
  const next = undersized.find(isGrowing) ?? undersized.find(({ bound }) => bound);
  if (next === undefined) return wait('Grow', `${claimName(name, first.ordinal)} is not bound yet`);
  const { ordinal, uid } = next;
  const message = `expanding ${claimName(name, ordinal)} to ${size}`;
  return act('Grow', message, { type: 'growClaim', ordinal, uid, size });
}

/**
 * Returns the next volume expansion, if any. It needs no leader, because full disks may be
 * the reason that there is none.
 */
export function planExpansion(observed: Observed): Plan | undefined {
  const next = planSizes(observed);
  return next?.action === undefined ? undefined : next;
}

/**
 * Expands volumes first if one is full, or may be too small for the group's data, because other
 * operations may wait for its member.
 */
export function planFullDisks(observed: Observed): Plan | undefined {
  const isFull = observed.pods.some(({ diskFull }) => diskFull);
  const mayFillUp = undersizedClaims(observed, reachedSize(observed) ?? '0').length > 0;
  return isFull || mayFillUp ? planExpansion(observed) : undefined;
}

function isGrowing({ bound, requestedBytes = 0, capacityBytes }: ClaimView): boolean {
  return bound && capacityBytes !== undefined && requestedBytes > capacityBytes;
}

/** Kubernetes lets a failed expansion be retried with a smaller size. */
function mayRequestLess(claim: ClaimView, size: string): boolean {
  return claim.hasFailedToGrow === true && (claim.requestedBytes ?? 0) > quantityBytes(size);
}

/**
 * Plans a new claim template. The field is immutable, so the StatefulSet is deleted without
 * its pods and recreated (presence.ts). This waits for a healthy, up-to-date cluster: the new
 * StatefulSet uses the spec's template, and no pod is replaced until it exists.
 */
export function planClaimTemplate(observed: Observed, type: OperationType): Plan | undefined {
  const { statefulSet, group, pods, claims, templateHash } = observed;
  if (statefulSet === undefined || !isClaimTemplateOutdated(observed)) return undefined;
  // A claim that has not been observed yet may be too small.
  const hasVolume = (ordinal: number) => claims.some((claim) => claim.ordinal === ordinal);
  const isHealthy =
    group?.voters.every(({ ordinal, participating }) => participating && hasVolume(ordinal)) ===
    true;
  const isRolledOut = pods.every(
    ({ deleting, revision }) => !deleting && revision === statefulSet.updateRevision,
  );
  if (!isHealthy || !isRolledOut || statefulSet.templateHash !== templateHash) {
    return wait(
      type,
      'all members must participate and have known volumes before the StatefulSet is recreated',
    );
  }
  const message = 'recreating the StatefulSet so that new volumes get the new settings';
  return act(type, message, { type: 'orphanPods', uid: statefulSet.uid });
}

function wait(type: OperationType, message: string): Plan {
  return { operation: { type, message }, requeueAfterMs: REQUEUE_IDLE_MS };
}

/**
 * Quarantines the volume of a member that a scale-down removed and deletes it after the TTL.
 * Releases the volume if its ordinal becomes a voter again. A volume on which a restore moved data
 * aside is never deleted, because the group may not have all of that data.
 */
export function planClaims(observed: Observed): Plan | undefined {
  const { claims, group, statefulSet } = observed;
  if (group === undefined || statefulSet === undefined) return undefined;
  const ours = claims.filter((claim) => !isForeignClaim(claim, group.clusterId));
  for (const claim of ours) {
    const action = actionFor(observed, claim, statefulSet.replicas);
    if (action?.type === 'deleteClaim' && !hasLastingQuorum(observed, group)) continue;
    if (action !== undefined) return { action, requeueAfterMs: REQUEUE_SOON_MS };
  }
  return undefined;
}

function actionFor(observed: Observed, claim: ClaimView, replicas: number): Plan['action'] {
  const { ordinal, uid, quarantinedAt } = claim;
  if (claim.deleting) return undefined;
  const votes = voterOf(observed, ordinal) !== undefined;
  if (votes)
    return quarantinedAt === undefined ? undefined : { type: 'releaseClaim', ordinal, uid };
  if (ordinal < replicas || podOf(observed, ordinal) !== undefined) return undefined;
  if (claim.blank === true) return { type: 'deleteClaim', ordinal, uid, ifBlank: true };
  if (quarantinedAt === undefined) return { type: 'quarantineClaim', ordinal, uid };
  if (claim.previousData !== undefined) return undefined;
  const ageMs = Date.parse(observed.now) - Date.parse(quarantinedAt);
  const ttlMs = durationMs(observed.spec.storage.retention.quarantineTTL);
  return ageMs > ttlMs ? { type: 'deleteClaim', ordinal, uid } : undefined;
}
