import type { ListOptions } from '../../../operator/controller/api-client.ts';
import type { KubernetesObject } from '../../../operator/controller/kubernetes-object.ts';

/** Returns whether a list or watch selects the object. Supports label selectors such as `a=b,c`. */
export function isSelected({ metadata }: KubernetesObject, options: ListOptions): boolean {
  const { namespace, labelSelector = '' } = options;
  if (namespace !== undefined && metadata.namespace !== namespace) return false;
  const requirements = labelSelector.split(',').filter((text) => text !== '');
  return requirements.every((text) => {
    const [name = '', value] = text.split('=');
    const actual = metadata.labels?.[name];
    return value === undefined ? actual !== undefined : actual === value;
  });
}
