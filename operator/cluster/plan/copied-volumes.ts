import type { ClaimView, Observed } from '../../observation/observed.ts';
import { claimName, podName } from '../../api/names.ts';
import type { Plan } from './action.ts';
import { REQUEUE_IDLE_MS, act } from './waiting.ts';

/**
 * Stalls a cluster whose volumes hold data from which its servers cannot start, because a member's
 * identity includes its namespace and name. No quorum was lost, and no recovery would help.
 */
export function planCopiedVolumes(observed: Observed): Plan | undefined {
  const { group, pods, spec } = observed;
  const hasMember = pods.some(({ report }) => report !== undefined && report.voters.length > 0);
  const found = group === undefined && !hasMember ? findingOf(observed) : undefined;
  if (found === undefined) return undefined;
  const retain =
    spec.storage.retention.whenDeleted === 'Delete'
      ? 'First set spec.storage.retention.whenDeleted to Retain in your manifest and apply it, ' +
        'or the next step can delete the data. '
      : '';
  const message =
    `${found.cause}. ${retain}Delete the AtomicCluster, which keeps the claims. Then ` +
    found.remedy;
  const stalled = { reason: 'CopiedVolumes', message } as const;
  // A copied StatefulSet would crash-loop. Pods that are the only evidence have to stay.
  const stops = copiedClaim(observed) !== undefined && (observed.statefulSet?.replicas ?? 0) > 0;
  if (!stops) return { stalled, requeueAfterMs: REQUEUE_IDLE_MS };
  const stop = { type: 'setReplicas', replicas: 0 } as const;
  return { ...act('Repair', 'stopping the pods of the copied volumes', stop), stalled };
}

/** Returns a copied claim, unless the cluster also has volumes of its own, which may form a group. */
function copiedClaim({ claims }: Observed): ClaimView | undefined {
  if (claims.some(({ isOriginal }) => isOriginal === true)) return undefined;
  return claims.find(({ copiedFrom }) => copiedFrom !== undefined);
}

function findingOf(
  observed: Observed,
): { readonly cause: string; readonly remedy: string } | undefined {
  const { name, pods } = observed;
  const remedy = 'create it again with spec.bootstrap.restoreFrom.volumes: {}';
  const copy = copiedClaim(observed);
  if (copy?.copiedFrom !== undefined) {
    const claim = claimName(name, copy.ordinal);
    return { cause: `${claim} is a copy of a volume in namespace ${copy.copiedFrom}`, remedy };
  }
  const pod = pods.find(({ foreignData }) => foreignData !== undefined);
  if (pod?.foreignData === undefined) return undefined;
  const cause = `${podName(name, pod.ordinal)} cannot start from its volume (${pod.foreignData})`;
  if (!pod.foreignData.includes('is to be restored')) return { cause, remedy };
  return {
    cause,
    remedy:
      'create an AtomicCluster with another name and with the backup in spec.bootstrap.restoreFrom',
  };
}
