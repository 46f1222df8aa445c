import { ANNOTATIONS, CONTAINERS, jobLabels } from '../api/names.ts';
import type { KubernetesObject } from '../controller/kubernetes-object.ts';
import type { BackupTask } from './backup-job.ts';
import { destinationAccess, destinationText } from './backup-location.ts';
import { jobAddress, jobMetadata, jobPodTemplate, type JobSource } from './job-pod.ts';
import { clientAccess } from './stateful-set.ts';

/** The operator ends and deletes a Job much sooner. These apply while it is down or paused. */
const DEADLINE_SECONDS = 300;
const KEPT_SECONDS = 3_600;

type RangeTask = Pick<BackupTask, 'job' | 'owner' | 'image' | 'tls' | 'clusterId' | 'destination'>;

/**
 * Returns a Job that takes the ranges that are due. It has one attempt, because Kubernetes would
 * wait longer before each retry.
 */
export function rangeJob(
  source: JobSource,
  { job, owner, image, tls, clusterId, destination }: RangeTask,
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  const labels = jobLabels(source.name, 'ranges', job);
  const annotations = { [ANNOTATIONS.destination]: destinationText(destination) };
  const storage = destinationAccess(source, destination);
  const command = ['take_ranges', `--into=${storage.argument}`, `--cluster-id=${clusterId}`];
  const access = [clientAccess(source, tls, jobAddress(source)), storage];
  const task = { labels, container: CONTAINERS.job, image, command, access };
  return {
    metadata: jobMetadata(source, { name: job, labels, annotations, ownerReferences: [owner] }),
    spec: {
      backoffLimit: 0,
      activeDeadlineSeconds: DEADLINE_SECONDS,
      ttlSecondsAfterFinished: KEPT_SECONDS,
      template: jobPodTemplate(source, task),
    },
  };
}
