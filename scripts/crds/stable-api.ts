// What later versions keep of the CRDs, besides the spec and the printed columns.
// The references and the tests of docs/reference/compatibility.md are derived from this file.
import type {
  BACKUP_CONDITIONS,
  CONDITIONS,
  RECOVERY_CONDITIONS,
} from '../../operator/api/conditions/condition-reasons.ts';
import { ANNOTATIONS } from '../../operator/api/names.ts';

type StableParts<Conditions> = {
  /** Paths below `status`. A path includes the fields below it. */
  readonly status: readonly string[];
  readonly conditions: readonly (keyof Conditions)[];
  /** The annotations that users set. */
  readonly annotations: readonly string[];
};

/** A status field belongs here only if a column, a subresource, a guide or a chart uses it. */
export const STABLE_API = {
  AtomicCluster: {
    status: [
      'conditions',
      'configurationIndex',
      'dataFormat',
      'faultTolerance',
      'imageRepository',
      'leader',
      'lineage.shortID',
      'observedGeneration',
      'operation',
      'problems',
      'readyReplicas',
      'replicas',
      'restore.source',
      'restore.state',
      'selector',
      'sequences.destination',
      'term',
      'tlsMode',
      'tlsValidUntil',
      'updatedReplicas',
      'users',
      'version',
    ],
    conditions: ['Ready', 'Reconciling', 'Stalled', 'UsersReady', 'SequencesReady'],
    annotations: [
      ANNOTATIONS.adoptClusterId,
      ANNOTATIONS.acceptHistory,
      ANNOTATIONS.leaveDestination,
      ANNOTATIONS.renewCa,
      ANNOTATIONS.renewPasswords,
    ],
  } satisfies StableParts<typeof CONDITIONS>,
  AtomicClusterRecovery: {
    status: ['conditions', 'message', 'observedGeneration', 'plan.hash', 'plan.survivors', 'state'],
    conditions: ['Reconciling', 'Stalled'],
    annotations: [],
  } satisfies StableParts<typeof RECOVERY_CONDITIONS>,
  AtomicBackup: {
    status: ['conditions', 'counters', 'index', 'observedGeneration', 'phase', 'sizeBytes'],
    conditions: ['Complete', 'Reconciling', 'Stalled'],
    annotations: [],
  } satisfies StableParts<typeof BACKUP_CONDITIONS>,
};

export type Kind = keyof typeof STABLE_API;

/** Returns whether later versions keep a status field, such as `users[].name`. */
export function isStableStatus(kind: Kind, path: string): boolean {
  return STABLE_API[kind].status.some((stable) => isWithin(path, stable));
}

/** Returns whether `path` is the field `parent` or a field below it. */
export function isWithin(path: string, parent: string): boolean {
  return path === parent || path.startsWith(`${parent}.`) || path.startsWith(`${parent}[`);
}
