import type { RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import type { Plan } from './action.ts';
import type { Observed } from '../../observation/observed.ts';
import { LOOK_SOON_MS } from './waiting.ts';

/** From a person's word until writes are taken again, only the recovery acts on the group. */
const ACTS_ALONE_IN = new Set<RecoveryState>([
  ...(['Approved', 'Fencing', 'SafetyCopy', 'Resetting', 'Verifying', 'ReadOnly'] as const),
  'Reopened',
]);

/**
 * While a recovery is carried out nothing else is: the members that its plan was made of must stay
 * what they are. Their pods are kept in being before this (presence.ts), which harms none of them.
 */
export function planRecovering({ recovery }: Observed): Plan | undefined {
  if (recovery === undefined || !ACTS_ALONE_IN.has(recovery.state)) return undefined;
  const message = `${recovery.name} is ${recovery.state}: ${recovery.message}`;
  return { operation: { type: 'Recover', message }, requeueAfterMs: LOOK_SOON_MS };
}
