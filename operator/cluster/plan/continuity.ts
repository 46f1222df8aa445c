// The servers close the sequences unless enough members can confirm that nothing was lost. A member
// that has just started or joined can do so once it is ready, which may be after it participates.
import { podName } from '../../api/names.ts';
import { notReadyFact } from '../../observation/evidence.ts';
import { podOf, voterOf } from '../../observation/group/membership.ts';
import type { Observed } from '../../observation/observed.ts';
import type { Action, OperationType, Plan } from './action.ts';
import { isRestart } from './new-pods.ts';
import { isOverdue } from './pod-repair.ts';
import { gate } from './waiting.ts';

/** Repairs must not wait. A move and a change of the storage class always wait for ready pods. */
const OPERATIONS: readonly OperationType[] = ['Roll', 'ScaleUp', 'ScaleDown'];
const GROUP_CHANGES: readonly Action['type'][] = [
  'transferLeader',
  'addPeer',
  'removePeer',
  'changePeers',
];

/**
 * Returns a wait if the step could close the sequences before the participating voters are ready. A pod
 * that is unready past the canary deadline no longer delays it, because the step may be its repair.
 */
export function continuityWait(observed: Observed, { action, operation }: Plan): Plan | undefined {
  const type = OPERATIONS.find((one) => one === operation?.type);
  if (observed.status.sequences === undefined || action === undefined || type === undefined)
    return undefined;
  const stopped = isRestart(action) ? podOf(observed, action.ordinal) : undefined;
  if (stopped?.report === undefined && !GROUP_CHANGES.includes(action.type)) return undefined;
  const awaited = observed.pods.find(
    (pod) =>
      pod !== stopped &&
      !pod.ready &&
      !pod.deleting &&
      voterOf(observed, pod.ordinal)?.participating === true &&
      !isOverdue(observed, notReadyFact(pod)),
  );
  if (awaited === undefined) return undefined;
  const name = podName(observed.name, awaited.ordinal);
  return gate(type, `waiting for ${name} to be ready, so that the sequences stay open`);
}
