import { bytesOf, quantityBytes } from '../../api/quantity.ts';
import { claimName } from '../../resources/names.ts';
import type { Plan } from './action.ts';
import type { ClaimView, Observed } from '../../observation/observed.ts';
import { LOOK_IDLE_MS, LOOK_SOON_MS } from './waiting.ts';

/**
 * Expands the volumes to the desired size, one at a time and while members keep running; never
 * shrinks them. Then updates the StatefulSet, which would otherwise create volumes of the old size.
 */
export function planVolumes(observed: Observed): Plan | undefined {
  const { spec, growthRefused, name } = observed;
  const late = lateClaims(observed);
  const growing = late.find(isGrowing);
  if (growing !== undefined) {
    const text = growing.growth ?? 'waiting for the storage driver to expand it';
    return wait(`${claimName(name, growing.ordinal)}: ${text}`);
  }
  const [first] = late;
  if (first === undefined) return planClaimSize(observed);
  if (growthRefused !== undefined) {
    const message = `cannot expand the volumes to ${spec.storage.size}: ${growthRefused}`;
    return { stalled: { reason: 'Rejected', message }, requeueAfterMs: LOOK_IDLE_MS };
  }
  const next = late.find(({ bound }) => bound);
  if (next === undefined) return wait(`${claimName(name, first.ordinal)} is not bound yet`);
  const { ordinal, uid } = next;
  const { size } = spec.storage;
  const message = `expanding ${claimName(name, ordinal)} to ${size}`;
  return {
    action: { type: 'growClaim', ordinal, uid, size },
    operation: { type: 'Grow', message },
    requeueAfterMs: LOOK_SOON_MS,
  };
}

/**
 * Returns the next volume expansion, if any. Servers exit when their disks are full and can elect a
 * leader only once they have free space.
 */
export function planRoom(observed: Observed): Plan | undefined {
  const next = planVolumes(observed);
  return next?.action?.type === 'growClaim' ? next : undefined;
}

/** Returns the claims in use that are smaller than the desired size. */
export function lateClaims({
  claims,
  spec,
}: Pick<Observed, 'claims' | 'spec'>): readonly ClaimView[] {
  const wanted = quantityBytes(spec.storage.size);
  return claims.filter(
    ({ deleting, quarantinedAt, requestedBytes = wanted, capacityBytes = wanted, bound }) => {
      const has = bound ? Math.min(requestedBytes, capacityBytes) : requestedBytes;
      return !deleting && quarantinedAt === undefined && has < wanted;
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
  const isWhole =
    group?.voters.every(({ ordinal, participating }) => participating && hasVolume(ordinal)) ===
    true;
  const isCalm = pods.every(
    ({ deleting, revision }) => !deleting && revision === statefulSet.updateRevision,
  );
  if (!isWhole || !isCalm || statefulSet.templateHash !== templateHash) {
    return wait(
      'all members must participate and have known volumes before the StatefulSet is recreated',
    );
  }
  return {
    action: { type: 'orphanPods', uid: statefulSet.uid },
    operation: {
      type: 'Grow',
      message: 'recreating the StatefulSet so that new volumes get the new size',
    },
    requeueAfterMs: LOOK_SOON_MS,
  };
}

function wait(message: string): Plan {
  return { operation: { type: 'Grow', message }, requeueAfterMs: LOOK_IDLE_MS };
}
