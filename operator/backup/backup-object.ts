import { createHash } from 'node:crypto';
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import type { KubernetesObject } from '../controller/kubernetes-object.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import type { Condition } from '../controller/status-writer.ts';
import { ANNOTATIONS, LABELS, OPERATOR } from '../api/names.ts';

const NAME_HASH_LENGTH = 10;

/** Returns whether a backup has not started. A new backup has no phase yet. */
export function isPending({ status }: AtomicBackupObject): boolean {
  return (status?.phase ?? 'Pending') === 'Pending';
}

export function isRunning({ status }: AtomicBackupObject): boolean {
  return status?.phase === 'Running';
}

export function isUnfinished(backup: AtomicBackupObject): boolean {
  return isPending(backup) || isRunning(backup);
}

/** Returns false for a backup of a former cluster of the same name. */
export function belongsTo({ status }: AtomicBackupObject, clusterId: string | undefined): boolean {
  return status?.clusterID === undefined || status.clusterID === clusterId;
}

/** Returns the Complete condition of a backup, or undefined if it has no status yet. */
export function completionOf({ status }: AtomicBackupObject): Condition | undefined {
  return status?.conditions?.find(({ type }) => type === 'Complete');
}

/** Returns the name of a backup's Job. It is the same for every operator process. */
export function jobNameOf({ metadata, spec }: AtomicBackupObject): string {
  return `${spec?.clusterName ?? ''}-backup-${hashOf(metadata.uid ?? '')}`;
}

/** Returns the scheduled time in milliseconds since the epoch; undefined for a backup on demand. */
export function scheduledTimeOf({ metadata }: AtomicBackupObject): number | undefined {
  const timeMs = Date.parse(metadata.annotations?.[ANNOTATIONS.scheduledAt] ?? '');
  return Number.isNaN(timeMs) ? undefined : timeMs;
}

/** Returns whether a user has asked for a backup, and not the schedule or a recovery. */
export function isOnDemand(backup: AtomicBackupObject): boolean {
  const isChoice = backup.metadata.annotations?.[ANNOTATIONS.choice] !== undefined;
  return scheduledTimeOf(backup) === undefined && !isChoice;
}

/**
 * Returns the backup for a scheduled time, named CLUSTER-YYYYMMDD-HHMM in UTC, so that it cannot be
 * created twice. It has no owner, because a new cluster may restore from it after this one is gone.
 */
export function scheduledBackup(cluster: KubernetesObject, timeMs: number): AtomicBackupObject {
  const time = timestamp(new Date(timeMs));
  const minute = time.slice(0, -':00Z'.length).replaceAll(/[-:]/g, '').replace('T', '-');
  return dueAt(cluster, timeMs, minute);
}

/** As `scheduledBackup`, but named CLUSTER-first-HASH after `attempt`, which may be any JSON. */
export function firstBackup(
  cluster: KubernetesObject,
  timeMs: number,
  attempt: unknown,
): AtomicBackupObject {
  return dueAt(cluster, timeMs, `first-${hashOf(JSON.stringify(attempt))}`);
}

type Choice = {
  readonly lineage: string;
  /** Any JSON. Another value gives another name. */
  readonly attempt?: unknown;
};

/** Returns a backup that makes a lineage the one that a rebuild restores, named CLUSTER-chosen-HASH. */
export function choiceBackup(
  { metadata }: KubernetesObject,
  { lineage, attempt }: Choice,
): AtomicBackupObject {
  const { namespace = '', name, uid = '' } = metadata;
  return {
    metadata: {
      namespace,
      name: `${name}-chosen-${hashOf(JSON.stringify([uid, lineage, attempt]))}`,
      labels: { [LABELS.managedBy]: OPERATOR, [LABELS.cluster]: name },
      annotations: { [ANNOTATIONS.choice]: lineage },
    },
    spec: { clusterName: name },
  };
}

function dueAt({ metadata }: KubernetesObject, timeMs: number, suffix: string): AtomicBackupObject {
  const { namespace = '', name } = metadata;
  return {
    metadata: {
      namespace,
      name: `${name}-${suffix}`,
      labels: { [LABELS.managedBy]: OPERATOR, [LABELS.cluster]: name },
      annotations: { [ANNOTATIONS.scheduledAt]: timestamp(new Date(timeMs)) },
    },
    spec: { clusterName: name },
  };
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, NAME_HASH_LENGTH);
}
