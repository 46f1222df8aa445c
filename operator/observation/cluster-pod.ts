import type { KubernetesObject } from '../controller/kubernetes-object.ts';
import { LABELS } from '../resources/names.ts';

/**
 * Returns whether a pod with the label of a cluster is observed with it. Pods keep their label and
 * name when their StatefulSet is recreated. Those of backups and restores are observed by their Job.
 */
export function isPodOf(cluster: string, { metadata }: KubernetesObject): boolean {
  return metadata.name.startsWith(`${cluster}-`) && metadata.labels?.[LABELS.job] === undefined;
}
