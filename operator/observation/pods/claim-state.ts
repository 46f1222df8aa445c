// Compares the claims, and the StatefulSet's template for new ones, with `spec.storage`.
import { bytesOf, quantityBytes, quantityText } from '../../api/fields/quantity.ts';
import type { ClaimView, Observed } from '../observed.ts';

type Storage = Pick<Observed, 'claims' | 'spec' | 'status'>;

/**
 * Returns the size that all volumes have reached, as a quantity; undefined if there has been none.
 * The group's data may need that much, so the status keeps the size when volumes are lost.
 */
export function reachedSize({ claims, spec, status }: Storage): string | undefined {
  const recorded = status.lineage === undefined ? undefined : bytesOf(status.volumeSize);
  const sizes = volumeBytes(claims);
  // After a reverted expansion, a missing volume may be the one that a quota kept from growing.
  const limit = sizes.length < spec.replicas ? quantityBytes(spec.storage.size) : Infinity;
  const present = sizes.length === 0 ? 0 : Math.min(...sizes, limit);
  const bytes = Math.max(recorded ?? 0, present);
  return bytes === 0 ? undefined : quantityText(bytes);
}

/** Returns the size that every volume needs, as a quantity. It exceeds a size that was lowered. */
export function desiredSize(observed: Storage): string {
  const { size } = observed.spec.storage;
  const reached = reachedSize(observed) ?? size;
  return quantityBytes(reached) > quantityBytes(size) ? reached : size;
}

/** Returns the claims of present and returning members that are smaller than `size`. */
export function undersizedClaims(
  observed: Storage & Pick<Observed, 'pods'>,
  size = desiredSize(observed),
): readonly ClaimView[] {
  const { claims, pods, spec } = observed;
  const desired = quantityBytes(size);
  // An expansion completes only while a pod uses the volume.
  const isReturning = ({ ordinal, deleting }: ClaimView): boolean =>
    !deleting && ordinal < spec.replicas && pods.some((pod) => pod.ordinal === ordinal);
  return claims
    .filter((claim) => isInUse(claim) || isReturning(claim))
    .filter((claim) => (sizeOf(claim) ?? desired) < desired);
}

/** Returns the size of new volumes, as a quantity. Adopted volumes may exceed the desired size. */
export function newClaimSize(observed: Storage): string {
  const size = desiredSize(observed);
  const [smallest = 0] = volumeBytes(observed.claims);
  return smallest > quantityBytes(size) ? quantityText(smallest) : size;
}

/** Returns the sizes of the volumes in use, the smallest first. */
function volumeBytes(claims: readonly ClaimView[]): readonly number[] {
  const volumes = claims.filter((claim) => claim.bound && isInUse(claim));
  return volumes.flatMap((claim) => sizeOf(claim) ?? []).sort((a, b) => a - b);
}

/**
 * Returns whether a claim has another class than the spec names. Any class suits an unset one. So
 * does one that a policy has substituted, because a new claim would get it too.
 */
export function hasOtherClass({ spec }: Storage, { storageClass, namedClass }: ClaimView): boolean {
  const desired = spec.storage.storageClassName;
  if (desired === undefined || storageClass === undefined) return false;
  return storageClass !== desired && namedClass !== desired;
}

/** Returns the bound claims of the desired members that have another class than the spec names. */
export function claimsOfOtherClass(observed: Storage): readonly ClaimView[] {
  return observed.claims.filter(
    (claim) =>
      claim.bound && claim.ordinal < observed.spec.replicas && hasOtherClass(observed, claim),
  );
}

/** Returns whether the StatefulSet would create claims of another class than the spec's. */
export function isTemplateClassOutdated({
  statefulSet,
  spec,
}: Pick<Observed, 'statefulSet' | 'spec'>): boolean {
  return statefulSet !== undefined && statefulSet.storageClass !== spec.storage.storageClassName;
}

/** Returns whether the StatefulSet would create claims of the wrong class or size. */
export function isClaimTemplateOutdated(
  observed: Storage & Pick<Observed, 'statefulSet'>,
): boolean {
  const bytes = bytesOf(observed.statefulSet?.claimSize);
  return isTemplateClassOutdated(observed) || isWrongNewSize(observed, bytes);
}

/** Returns whether a new volume should not have this size; false if the size is unknown. */
export function isWrongNewSize(observed: Storage, bytes: number | undefined): boolean {
  if (bytes === undefined) return false;
  const isTooSmall = bytes < quantityBytes(desiredSize(observed));
  return isTooSmall || bytes > quantityBytes(newClaimSize(observed));
}

function isInUse({ deleting, quarantinedAt }: ClaimView): boolean {
  return !deleting && quarantinedAt === undefined;
}

/** An expansion counts only once it is complete, and capacity only as far as it was requested. */
function sizeOf({ bound, requestedBytes, capacityBytes }: ClaimView): number | undefined {
  if (!bound || requestedBytes === undefined) return requestedBytes;
  return Math.min(requestedBytes, capacityBytes ?? requestedBytes);
}
