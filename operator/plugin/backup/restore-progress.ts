import { conditionOf } from '../../api/condition.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import { PluginError } from '../io/failure.ts';

/**
 * Returns whether a cluster has started with the restored data and reached its size.
 * @throws PluginError if it needs an administrator, or has started with other data.
 */
export function isRestored(
  { metadata, status }: AtomicClusterObject,
  targetFlags: string,
): boolean {
  const { name } = metadata;
  const restored = conditionOf(status, 'Restored');
  if (restored?.reason === 'Adopted') {
    throw new PluginError(
      `nothing was restored into ${name}: ${restored.message}; restore under another name`,
    );
  }
  const hasData = restored?.status === 'True';
  const stalled = conditionOf(status, 'Stalled');
  if (stalled?.status !== 'True') return hasData && conditionOf(status, 'Ready')?.status === 'True';
  const state = hasData
    ? `was restored, but is not ready (${stalled.reason})`
    : `is not restored (${restored?.reason ?? stalled.reason})`;
  throw new PluginError(
    [
      `${name} ${state}: ${stalled.message}`,
      'to follow it while you fix the cause:',
      `  kubectl atomic status ${name} ${targetFlags} -w`,
      ...(hasData
        ? []
        : [
            'to change the source, which is immutable, delete the cluster and restore again:',
            `  kubectl delete atomiccluster ${name} ${targetFlags}`,
          ]),
    ].join('\n'),
  );
}

/** Describes the current step: first that of the restore, then that of the scale-up. */
export function restoreLine({ status }: AtomicClusterObject): string {
  const restored = conditionOf(status, 'Restored');
  const current = restored?.status === 'False' ? restored : conditionOf(status, 'Ready');
  if (current === undefined) return 'Unknown: the operator has not reported any progress yet';
  return `${current.reason}: ${current.message}`;
}
