// Compares the claims, and the StatefulSet's template for new ones, with `spec.storage`.
import { bytesOf, quantityBytes, quantityText } from '../../api/quantity.ts';
import type { ClaimView, Observed } from '../observed.ts';

type Storage = Pick<Observed, 'claims' | 'spec'>;

/** Returns the claims in use that are smaller than the desired size. */
export function undersizedClaims({ claims, spec }: Storage): readonly ClaimView[] {
  const desired = quantityBytes(spec.storage.size);
  return claims.filter((claim) => isInUse(claim) && (sizeOf(claim) ?? desired) < desired);
}

/** Returns the size of the smallest volume in use, as a quantity; undefined if there is none. */
export function smallestVolumeSize({ claims }: Pick<Observed, 'claims'>): string | undefined {
  const volumes = claims.filter((claim) => claim.bound && isInUse(claim));
  const sizes = volumes.flatMap((claim) => sizeOf(claim) ?? []);
  return sizes.length === 0 ? undefined : quantityText(Math.min(...sizes));
}

/**
 * Returns the size of new volumes, as a quantity. The API server accepts a smaller size in the spec
 * while the status lags or is missing, but the group's data might not fit into it.
 */
export function newClaimSize(observed: Storage): string {
  const { size } = observed.spec.storage;
  const smallest = smallestVolumeSize(observed) ?? size;
  return quantityBytes(smallest) > quantityBytes(size) ? smallest : size;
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
  const isTooSmall = bytes < quantityBytes(observed.spec.storage.size);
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
