import type { KubernetesObject } from '../../controller/kubernetes-object.ts';
import { LABELS, ordinalOf } from '../../api/names.ts';

/**
 * Returns whether a pod with the label of a cluster is observed with it. Pods keep their label and
 * name when their StatefulSet is recreated. Those of backups and restores are observed by their Job.
 */
export function isPodOf(cluster: string, pod: KubernetesObject): boolean {
  return (ordinalOf(cluster, pod.metadata.name) ?? readerJobOf(cluster, pod)) !== undefined;
}

/** Returns the Job of a volume reader's pod. A label that names any other Job is ignored. */
export function readerJobOf(cluster: string, { metadata }: KubernetesObject): string | undefined {
  const job = metadata.labels?.[LABELS.reader];
  return job?.startsWith(`${cluster}-reader-`) === true ? job : undefined;
}
