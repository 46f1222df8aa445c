import type { Observed } from '../../observation/observed.ts';
import { copiedClaim, copiedVolumes } from '../diagnose/first-start.ts';
import type { Plan } from './action.ts';
import { act, blocked } from './waiting.ts';

/** Starts no server on volumes from which it cannot start. */
export function planCopiedVolumes(observed: Observed): Plan | undefined {
  const blockedBy = copiedVolumes(observed);
  if (blockedBy === undefined) return undefined;
  // A copied StatefulSet would crash-loop. Pods that are the only evidence have to stay.
  const stops = copiedClaim(observed) !== undefined && (observed.statefulSet?.replicas ?? 0) > 0;
  if (!stops) return blocked(blockedBy);
  const stop = { type: 'setReplicas', replicas: 0 } as const;
  return { ...act('Repair', 'stopping the pods of the copied volumes', stop), blockedBy };
}
