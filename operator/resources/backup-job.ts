import type { Retention } from '../../common/backup/retention.ts';
import type { BackupLocation, RaiseSpec } from '../api/backup-spec.ts';
import type { KubernetesObject, OwnerReference } from '../controller/kubernetes-object.ts';
import { destinationAccess } from './backup-location.ts';
import {
  jobAddress,
  jobMetadata,
  jobPodTemplate,
  variablesOf,
  type JobSource,
  type PodAccess,
} from './job-pod.ts';
import { CONTAINERS, jobLabels } from '../api/names.ts';
import { clientAccess } from './stateful-set.ts';
import type { PodTls } from './tls.ts';

/** Retries after a lost leader or an evicted pod. Kubernetes waits 10 and 20 seconds before them. */
const RETRIES = 2;
/** A hung Job must not block the following backups forever. */
const DEADLINE_SECONDS = 2 * 3_600;
/** Where the Job shares CPUs with the members, a faster backup would slow down their callers. */
const MIB_PER_SECOND = 4;
/** How long a finished Job is kept, for its log. */
const KEPT_SECONDS = 3_600;

export type BackupTask = {
  /** Name of the Job. */
  readonly job: string;
  readonly owner: OwnerReference;
  readonly image: string;
  /** The TLS settings of the members; undefined if they use plaintext. */
  readonly tls: PodTls | undefined;
  readonly clusterId: string;
  readonly destination: BackupLocation;
  /** UID of the AtomicCluster. */
  readonly writerId: string | undefined;
  /** If undefined, the Job deletes no backups. */
  readonly keep: Retention | undefined;
  readonly history?: {
    /** The lineage that replaces all other histories, and the name of the backup that it began with. */
    readonly lineage?: string;
    readonly source?: string | undefined;
    /** What the reopening of that lineage is going to apply. */
    readonly raises?: readonly RaiseSpec[] | undefined;
    /** The name of the backup whose writes are given up. */
    readonly abandon?: string | undefined;
    readonly isProvisional?: boolean;
  };
};

/** Returns a Job that streams a backup from the members to the destination and verifies it. */
export function backupJob(
  source: JobSource,
  { job, owner, image, tls, clusterId, destination, writerId, keep, history }: BackupTask,
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  const labels = jobLabels(source.name, 'backup', job);
  const storage = destinationAccess(source, destination, writerId);
  const command = [
    'backup',
    `--into=${storage.argument}`,
    `--cluster-id=${clusterId}`,
    `--mib-per-second=${MIB_PER_SECOND}`,
    `--timeout-ms=${DEADLINE_SECONDS * 1_000}`,
  ];
  const access = [
    clientAccess(source, tls, jobAddress(source)),
    storage,
    retentionSettings(keep),
    historySettings(history),
  ];
  return {
    metadata: jobMetadata(source, { name: job, labels, ownerReferences: [owner] }),
    spec: {
      backoffLimit: RETRIES,
      // A retry waits for the terminating pod, so that two attempts never overlap.
      podReplacementPolicy: 'Failed',
      activeDeadlineSeconds: DEADLINE_SECONDS,
      ttlSecondsAfterFinished: KEPT_SECONDS,
      template: jobPodTemplate(source, {
        labels,
        container: CONTAINERS.job,
        image,
        command,
        access,
      }),
    },
  };
}

/** Variables, because the versions up to 0.3.0 would reject the flags. */
function historySettings(history: BackupTask['history'] = {}): PodAccess {
  const values = {
    ATOMIC_CHOOSE_LINEAGE: history.lineage,
    ATOMIC_KEEP_BACKUP: history.source,
    ATOMIC_PENDING_RAISES: history.raises && JSON.stringify(history.raises),
    ATOMIC_ABANDON: history.abandon,
    ATOMIC_PROVISIONAL: history.isProvisional === true ? 'true' : undefined,
  };
  return { env: variablesOf(values) };
}

/** Version 0.2.0 would apply only the count. It ignores the variables, and so deletes nothing. */
function retentionSettings(keep: Retention | undefined): PodAccess {
  if (keep === undefined) return {};
  const { count, hourly = 0, daily = 0 } = keep;
  if (hourly + daily === 0) return { flags: [`--keep=${count}`] };
  const values = { ATOMIC_KEEP: count, ATOMIC_KEEP_HOURLY: hourly, ATOMIC_KEEP_DAILY: daily };
  return { env: variablesOf(values) };
}
