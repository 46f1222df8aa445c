// An autoscaler may need minutes to add a node, and may provide a kind of node only on demand. The
// scheduler's message does not tell that from a pod that will never fit.
import { durationMs } from '../../api/fields/duration.ts';
import type { Observed, PodView } from '../observed.ts';

/** How long a pod may wait for a node before it is a stall. */
export const NODE_WAIT_MS = 600_000;

/** Returns how long the first pod of an update may wait for a node before it is rolled back. */
export function updateNodeWaitMs({ spec }: Observed): number {
  return Math.max(NODE_WAIT_MS, durationMs(spec.updateStrategy.canaryDeadline));
}

/** Returns whether the pod has a template that has not worked yet, and no node. */
export function isUpdateWithoutNode({ status }: Observed, { node, revision }: PodView): boolean {
  return node === undefined && revision !== (status.lastGoodRevision ?? revision);
}
