import type { BackupLocation } from '../api/backup-spec.ts';
import type { KubernetesObject, OwnerReference } from '../controller/kubernetes-object.ts';
import { locationAccess } from './backup-location.ts';
import { jobPodTemplate, type JobSource } from './job-pod.ts';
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
  /** Number of complete backups to keep. If undefined, the Job deletes none. */
  readonly keep: number | undefined;
};

/** Returns a Job that streams a backup from the members to the destination and verifies it. */
export function backupJob(
  source: JobSource,
  { job, owner, image, tls, clusterId, destination, keep }: BackupTask,
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  const labels = jobLabels(source.name, 'backup', job);
  const storage = locationAccess(destination, { readOnly: false });
  const command = [
    'backup',
    `--into=${storage.argument}`,
    `--cluster-id=${clusterId}`,
    ...(keep === undefined ? [] : [`--keep=${keep}`]),
    `--mib-per-second=${MIB_PER_SECOND}`,
    `--timeout-ms=${DEADLINE_SECONDS * 1_000}`,
  ];
  const access = [clientAccess(source, tls), storage];
  return {
    metadata: { namespace: source.namespace, name: job, labels, ownerReferences: [owner] },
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
