import { durationMs } from '../../api/duration.ts';
import type { Plan } from './action.ts';
import type { ClaimView, Observed } from '../../observation/observed.ts';
import { isForeignClaim, podOf, voterOf } from '../../observation/membership.ts';
import { hasIntactQuorum } from '../../observation/problems.ts';
import { REQUEUE_SOON_MS } from './waiting.ts';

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
    if (action?.type === 'deleteClaim' && !hasIntactQuorum(observed, group)) continue;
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
  if (quarantinedAt === undefined) return { type: 'quarantineClaim', ordinal, uid };
  if (claim.previousData !== undefined) return undefined;
  const ageMs = Date.parse(observed.now) - Date.parse(quarantinedAt);
  const ttlMs = durationMs(observed.spec.storage.retention.quarantineTTL);
  return ageMs > ttlMs ? { type: 'deleteClaim', ordinal, uid } : undefined;
}
