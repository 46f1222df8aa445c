// Keeps the pods whose claims are being deleted (see deleted-claims.ts). An administrator replaces
// their members, because a replacement leaves the group without fault tolerance for a while.
import { EXCLUSIVE_STATES } from '../../api/atomic-cluster-recovery.ts';
import { voterOf } from '../../observation/group/membership.ts';
import { hasIntactQuorum } from '../../observation/group/problems.ts';
import type { Observed } from '../../observation/observed.ts';
import { claimsAtRisk } from '../../observation/pods/deleted-claims.ts';
import type { Action } from './action.ts';

/** Returns whether the action must wait, because it could destroy one of the last copies of the data. */
export function risksLastCopy(observed: Observed, action: Action | undefined): boolean {
  const ordinals = claimsAtRisk(observed).map(({ ordinal }) => ordinal);
  if (ordinals.length === 0) return false;
  switch (action?.type) {
    case 'deletePod':
      return ordinals.includes(action.ordinal) && !mustRestart(observed, action.ordinal);
    // The disruption budget allows no eviction now.
    case 'evictPod':
      return true;
    case 'setReplicas':
    case 'createStatefulSet':
      return ordinals.some((ordinal) => ordinal >= action.replicas);
    default:
      return false;
  }
}

/** An approved recovery may need the restart, and a removed member can rejoin only on a new volume. */
function mustRestart(observed: Observed, ordinal: number): boolean {
  const { recovery, group, spec } = observed;
  if (recovery !== undefined && EXCLUSIVE_STATES.has(recovery.state)) return true;
  const rejoins = voterOf(observed, ordinal) === undefined && ordinal < spec.replicas;
  return rejoins && group?.stable === true && hasIntactQuorum(observed, group);
}
