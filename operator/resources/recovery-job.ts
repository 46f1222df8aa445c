import type { BackupLocation } from '../api/backup-spec.ts';
import { ANNOTATIONS, CONTAINERS, jobLabels } from '../api/names.ts';
import type { KubernetesObject } from '../controller/kubernetes-object.ts';
import type { BackupTask } from './backup-job.ts';
import { locationAccess } from './backup-location.ts';
import { jobMetadata, jobPodTemplate, type JobSource } from './job-pod.ts';
import { clientAccess } from './stateful-set.ts';

/** The value of the label app.kubernetes.io/component. */
export const RECOVERY_COMPONENT = 'recovery';

const DEADLINE_SECONDS = 2 * 3_600;
/** The operator deletes the Job earlier, unless its recovery is deleted. */
const KEPT_SECONDS = 3_600;

/** A command of `atomic admin` that reads backups. Only `stage_backup` contacts the members. */
export type RecoveryTask = {
  readonly command: 'find_backup' | 'stage_backup';
  readonly from: BackupLocation;
  readonly flags: readonly string[];
};

/** `generation` is that of the AtomicCluster. */
type Options = Pick<BackupTask, 'job' | 'owner' | 'image' | 'tls'> & {
  readonly generation: number;
};

/** Returns a Job with one attempt. It mounts no member's volume, so the members keep running. */
export function recoveryJob(
  source: JobSource,
  task: RecoveryTask,
  { job, owner, image, tls, generation }: Options,
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  const labels = jobLabels(source.name, RECOVERY_COMPONENT, job);
  const annotations = { [ANNOTATIONS.generation]: String(generation) };
  const storage = locationAccess(task.from, { readOnly: true });
  const command = [task.command, `--from=${storage.argument}`, ...task.flags];
  const access = task.command === 'stage_backup' ? [clientAccess(source, tls), storage] : [storage];
  return {
    metadata: jobMetadata(source, { name: job, labels, annotations, ownerReferences: [owner] }),
    spec: {
      backoffLimit: 0,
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
