import { bytesOf, quantityBytes } from '../../api/quantity.ts';
import { claimName } from '../../api/names.ts';
import type { Plan } from './action.ts';
import type { ClaimView, Observed } from '../../observation/observed.ts';
import { REQUEUE_IDLE_MS, act, REQUEUE_SOON_MS } from './waiting.ts';
import { durationMs } from '../../api/duration.ts';
import { isForeignClaim, podOf, voterOf } from '../../observation/membership.ts';
import { hasIntactQuorum } from '../../observation/problems.ts';

/**
 * Expands the volumes to the desired size, one at a time and while members keep running; never
 * shrinks them. Then updates the StatefulSet, which would otherwise create volumes of the old size.
 */
export function planVolumes(observed: Observed): Plan | undefined {
  const { spec, expansionRejection, name } = observed;
  const undersized = undersizedClaims(observed);
  const growing = undersized.find(isGrowing);
  if (growing !== undefined) {
    const text = growing.growth ?? 'waiting for the storage driver to expand it';
    const remedy = text.includes('cannot expand') ? `; ${storageRemedy(observed)}` : '';
    return wait(`${claimName(name, growing.ordinal)}: ${text}${remedy}`);
  }
  const [first] = undersized;
  if (first === undefined) return planClaimSize(observed);
  if (expansionRejection !== undefined) {
    const message = `cannot expand the volumes to ${spec.storage.size}: ${expansionRejection}; ${storageRemedy(observed)}`;
    return { stalled: { reason: 'Rejected', message }, requeueAfterMs: REQUEUE_IDLE_MS };
  }
  const next = undersized.find(({ bound }) => bound);
  if (next === undefined) return wait(`${claimName(name, first.ordinal)} is not bound yet`);
  const { ordinal, uid } = next;
  const { size } = spec.storage;
  const message = `expanding ${claimName(name, ordinal)} to ${size}`;
  return act('Grow', message, { type: 'growClaim', ordinal, uid, size });
}

/**
 * Returns the next volume expansion, if any. It needs no leader, because full disks may be
 * the reason that there is none.
 */
export function planExpansion(observed: Observed): Plan | undefined {
  const next = planVolumes(observed);
  return next?.action?.type === 'growClaim' ? next : undefined;
}

/** Returns what an administrator can do about storage settings that Kubernetes cannot satisfy. */
export function storageRemedy({ name, status, claims }: Observed): string {
  const immutable =
    'storageClassName and accessMode are immutable and size cannot decrease, so fix the storage ' +
    'class or quota, or';
  const hasData = status.lineage !== undefined || claims.some(({ bound }) => bound);
  return hasData
    ? `${immutable} keep the pods and data with kubectl delete ac/${name} --cascade=orphan, and ` +
        'create the AtomicCluster again with its previous storage settings'
    : `${immutable} run kubectl delete ac/${name} --cascade=foreground, then delete its unbound ` +
        `claim ${claimName(name, 0)} if there is one (it holds no data), and create the AtomicCluster again`;
}

/** Expands volumes first if a disk is full, because other operations may wait for its member. */
export function planFullDisks(observed: Observed): Plan | undefined {
  return observed.pods.some(({ diskFull }) => diskFull) ? planExpansion(observed) : undefined;
}

/** Returns the claims in use that are smaller than the desired size. */
export function undersizedClaims({
  claims,
  spec,
}: Pick<Observed, 'claims' | 'spec'>): readonly ClaimView[] {
  const desired = quantityBytes(spec.storage.size);
  return claims.filter(
    ({ deleting, quarantinedAt, requestedBytes = desired, capacityBytes = desired, bound }) => {
      const has = bound ? Math.min(requestedBytes, capacityBytes) : requestedBytes;
      return !deleting && quarantinedAt === undefined && has < desired;
    },
  );
}

function isGrowing({ bound, requestedBytes = 0, capacityBytes }: ClaimView): boolean {
  return bound && capacityBytes !== undefined && requestedBytes > capacityBytes;
}

/**
 * Plans a new claim template size. The field is immutable, so the StatefulSet is deleted without
 * its pods and recreated (presence.ts). This waits for a healthy, up-to-date cluster: the new
 * StatefulSet uses the spec's template, and no pod is replaced until it exists.
 */
function planClaimSize(observed: Observed): Plan | undefined {
  const { statefulSet, spec, group, pods, claims, templateHash } = observed;
  const present = bytesOf(statefulSet?.claimSize);
  if (statefulSet === undefined || present === undefined) return undefined;
  if (present >= quantityBytes(spec.storage.size)) return undefined;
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
      'all members must participate and have known volumes before the StatefulSet is recreated',
    );
  }
  const message = 'recreating the StatefulSet so that new volumes get the new size';
  return act('Grow', message, { type: 'orphanPods', uid: statefulSet.uid });
}

function wait(message: string): Plan {
  return { operation: { type: 'Grow', message }, requeueAfterMs: REQUEUE_IDLE_MS };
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
