import { claimName } from '../../api/names.ts';
import { recordEvent, type ClusterScope } from '../../observation/reconciliation.ts';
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

/** Returns whether the success of an action is too routine for an event. */
export function isRoutine(action: Action, operation: Plan['operation']): boolean {
  // A later fence means that another instance of the operator has taken over.
  if (action.type === 'claimFence') return action.fence === 1;
  // The change of the voters that follows has an event that names the same members.
  if (action.type === 'setReplicas') return operation?.type === 'ScaleUp';
  if (action.type === 'createStatefulSet')
    return operation?.type === 'Bootstrap' && action.replicas === 1;
  return action.type === 'recordClusterId';
}

const MEMBERSHIP_CALLS: Partial<Record<Action['type'], string>> = {
  addPeer: 'add_peer',
  removePeer: 'remove_peer',
  changePeers: 'change_peers',
};

/** Records that an action has succeeded or failed. A change of the voters names braft's call. */
export function recordAction(
  action: Action,
  type: 'Normal' | 'Warning',
  message: string,
  scope: ClusterScope,
): void {
  const name = action.type.replace(/^./, (letter) => letter.toUpperCase());
  const call = MEMBERSHIP_CALLS[action.type];
  recordEvent(scope, {
    // A rollback that succeeds still means that the spec is not applied.
    type: action.type === 'rollBack' ? 'Warning' : type,
    reason: type === 'Normal' ? name : `${name}Failed`,
    action: name,
    note: call === undefined ? message : `${call}: ${message}`,
    isEssential: type === 'Normal' && 'voters' in action,
  });
}

/** Returns the fields of an action as strings for logging. */
export function logFieldsOf(action: Action): Readonly<Record<string, string>> {
  const fields = Object.entries(action).filter(([name]) => name !== 'type');
  return Object.fromEntries(fields.map(([name, value]) => [name, logText(value)]));
}

function logText(value: unknown): string {
  if (Array.isArray(value)) return value.join(',');
  return typeof value === 'string' ? value : JSON.stringify(value);
}
