// Checks whether a cluster without a group can start from the volumes that it finds.
import { claimName, podName } from '../../api/names.ts';
import type { ClaimView, Observed } from '../../observation/observed.ts';
import { explained, finding, type Finding } from './finding.ts';

const RESTORE_VOLUMES = 'create it again with spec.bootstrap.restoreFrom.volumes: {}';

/**
 * Finds volumes with data from which the servers cannot start, because a member's identity includes
 * its namespace and name. No quorum was lost, and no recovery would help. The planner asks
 * for this check once it knows that no restore uses these volumes.
 */
export function copiedVolumes(observed: Observed): Finding | undefined {
  const { group, pods, spec } = observed;
  const hasMember = pods.some(({ report }) => report !== undefined && report.voters.length > 0);
  const found = group === undefined && !hasMember ? evidenceOf(observed) : undefined;
  if (found === undefined) return undefined;
  const retain =
    spec.storage.retention.whenDeleted === 'Delete'
      ? 'First set spec.storage.retention.whenDeleted to Retain in your manifest and apply it, ' +
        'or the next step can delete the data. '
      : '';
  const message = `${found.cause}. ${retain}Delete the AtomicCluster, which keeps the claims. Then ${found.remedy}`;
  return explained('CopiedVolumes', message);
}

/** Returns a copied claim, unless the cluster also has volumes of its own, which may form a group. */
export function copiedClaim({ claims }: Observed): ClaimView | undefined {
  if (claims.some(({ isOriginal }) => isOriginal === true)) return undefined;
  return claims.find(({ copiedFrom }) => copiedFrom !== undefined);
}

function evidenceOf(
  observed: Observed,
): { readonly cause: string; readonly remedy: string } | undefined {
  const { name, pods } = observed;
  const copy = copiedClaim(observed);
  if (copy?.copiedFrom !== undefined) {
    const cause = `${claimName(name, copy.ordinal)} is a copy of a volume in namespace ${copy.copiedFrom}`;
    return { cause, remedy: RESTORE_VOLUMES };
  }
  const pod = pods.find(({ foreignData }) => foreignData !== undefined);
  if (pod?.foreignData === undefined) return undefined;
  return {
    cause: `${podName(name, pod.ordinal)} cannot start from its volume (${pod.foreignData})`,
    remedy:
      `${RESTORE_VOLUMES}. If you filled the volume from a backup by hand, instead create an ` +
      'AtomicCluster with another name and with the backup in spec.bootstrap.restoreFrom',
  };
}

/** No mode would let a server start from copied volumes, so those are reported instead. */
export function unknownTlsMode(observed: Observed): readonly Finding[] {
  if (observed.isTlsModeUnknown !== true || copiedClaim(observed) !== undefined) return [];
  const cause =
    'the claims do not record whether this cluster used TLS, and it has no CA, so it does not start';
  return [finding('TLSModeUnknown', cause)];
}
