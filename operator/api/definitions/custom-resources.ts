import type { ResourceType } from '../../controller/kubernetes-object.ts';
import { ATOMIC_BACKUP } from '../atomic-backup.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from '../atomic-cluster.ts';

export const CUSTOM_RESOURCES: readonly ResourceType[] = [
  ATOMIC_CLUSTER,
  ATOMIC_CLUSTER_RECOVERY,
  ATOMIC_BACKUP,
];

/**
 * The title of each schema is this text and the revision. Unlike an annotation, a title is replaced
 * together with its schema, and the API server publishes it to all users.
 */
export const REVISION_TITLE = 'Schema revision ';

/** Returns the revision in the title of a schema, or 0 if it has none. */
export function revisionOfTitle(title = ''): number {
  const [, digits = '0'] = new RegExp(`^${REVISION_TITLE}(\\d+)$`).exec(title) ?? [];
  return Number(digits);
}
