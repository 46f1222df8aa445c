import type { ClusterObjects } from '../kubernetes-objects.ts';

/**
 * A Job takes after a running member's pod, which is known to work, unlike a new template. Only its
 * labels and annotations do not, because controllers and network plugins have added to them.
 */
export function workingTemplate({ statefulSet, pods }: ClusterObjects, member: string) {
  const { metadata = {} } = statefulSet?.spec?.template ?? {};
  return { metadata, spec: pods.find((pod) => pod.metadata.name === member)?.spec ?? {} };
}
