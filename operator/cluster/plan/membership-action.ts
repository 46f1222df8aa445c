import type { GroupView } from '../../observation/observed.ts';
import type { Action, MembershipAction } from './action.ts';

/**
 * Returns the call that changes the group's voters to `desired` (ordinals): braft's add_peer or
 * remove_peer if exactly one voter differs, and change_peers otherwise.
 */
export function membershipAction(
  group: GroupView,
  desired: readonly number[],
  fence: number,
): MembershipAction {
  const current = group.voters.map(({ ordinal }) => ordinal);
  const voters = desired.toSorted((a, b) => a - b);
  const change = { voters, configurationIndex: group.configurationIndex, fence };
  const added = voters.filter((ordinal) => !current.includes(ordinal));
  const removed = current.filter((ordinal) => !voters.includes(ordinal));
  const [ordinal, ...others] = [...added, ...removed];
  if (ordinal === undefined || others.length > 0) return { type: 'changePeers', ...change };
  return { type: added.length > 0 ? 'addPeer' : 'removePeer', ordinal, ...change };
}

export function isMembershipAction(action: Action | undefined): action is MembershipAction {
  return action !== undefined && 'voters' in action;
}
