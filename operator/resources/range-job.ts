import { ANNOTATIONS, CONTAINERS, jobLabels, peerAddress } from '../api/names.ts';
import type { KubernetesObject } from '../controller/kubernetes-object.ts';
import type { BackupTask } from './backup-job.ts';
import { destinationAccess, destinationText } from './backup-location.ts';
import { jobMetadata, jobPodTemplate, type JobSource } from './job-pod.ts';
import { clientAccess } from './stateful-set.ts';

/** The operator deletes a Job at once, unless it is down or a tool has restored an old one. */
const KEPT_SECONDS = 3_600;

type RangeTask = Pick<
  BackupTask,
  'job' | 'owner' | 'image' | 'tls' | 'clusterId' | 'destination'
> & {
  /** Ordinals of the members to contact. */
  readonly members: readonly number[];
  /** Generation of the AtomicCluster. */
  readonly generation: number;
  /** Number of Jobs that have timed out since the last success. */
  readonly timeouts: number;
  readonly deadlineSeconds: number;
};

/**
 * Returns a Job that takes the ranges that are due. It has one attempt, because Kubernetes would
 * wait longer before each retry.
 */
export function rangeJob(
  source: JobSource,
  {
    job,
    owner,
    image,
    tls,
    clusterId,
    destination,
    members,
    generation,
    timeouts,
    deadlineSeconds,
  }: RangeTask,
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  const labels = jobLabels(source.name, 'ranges', job);
  const annotations = {
    [ANNOTATIONS.destination]: destinationText(destination),
    [ANNOTATIONS.generation]: String(generation),
    [ANNOTATIONS.timeouts]: String(timeouts),
  };
  const storage = destinationAccess(source, destination);
  const command = ['take_ranges', `--into=${storage.argument}`, `--cluster-id=${clusterId}`];
  // The Services for clients select pods by labels, which are not updated in a paused cluster.
  const addresses = members.map((ordinal) => peerAddress(source, ordinal)).join(',');
  const access = [clientAccess(source, tls, addresses), storage];
  const task = { labels, container: CONTAINERS.job, image, command, access };
  return {
    metadata: jobMetadata(source, { name: job, labels, annotations, ownerReferences: [owner] }),
    spec: {
      backoffLimit: 0,
      activeDeadlineSeconds: deadlineSeconds,
      ttlSecondsAfterFinished: KEPT_SECONDS,
      template: jobPodTemplate(source, task),
    },
  };
}
