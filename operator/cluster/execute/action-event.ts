import { claimName } from '../../api/names.ts';
import type { Action, Plan } from '../plan/action.ts';

/** Returns the message of the event that reports an action, as shown by `kubectl describe`. */
export function eventMessageOf(name: string, action: Action, operation: Plan['operation']): string {
  if (operation !== undefined) return operation.message;
  switch (action.type) {
    case 'claimFence':
      return 'this operator instance now manages the group';
    case 'quarantineClaim':
      return (
        `a scale-down removed the member of ${claimName(name, action.ordinal)}; the claim is ` +
        'kept as spec.storage.retention specifies'
      );
    case 'releaseClaim':
      return `${claimName(name, action.ordinal)} is in use again`;
    case 'deleteClaim':
      return action.ifBlank === true
        ? `${claimName(name, action.ordinal)} never had a volume and is no longer needed`
        : `the retention period of the unused claim ${claimName(name, action.ordinal)} has expired`;
    case 'startRestoreJob':
      return `the failed Job ${action.job} is replaced for another attempt`;
    default:
      return action.type;
  }
}

const MEMBERSHIP_CALLS: Partial<Record<Action['type'], string>> = {
  addPeer: 'add_peer',
  removePeer: 'remove_peer',
  changePeers: 'change_peers',
};

/** Prefixes an event's message with braft's name of the call, if the action changes the voters. */
export function withCallName(action: Action, message: string): string {
  const call = MEMBERSHIP_CALLS[action.type];
  return call === undefined ? message : `${call}: ${message}`;
}
