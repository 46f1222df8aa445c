import type { KubernetesObject } from '../../../operator/controller/kubernetes-object.ts';
import type { JsonMap } from './json-value.ts';
import { rejection } from './preconditions.ts';

/**
 * Returns the effective result of a patch. A status patch changes only the status; other patches
 * cannot change it.
 */
export function effective(
  kind: { readonly plural: string; readonly hasStatus?: boolean | undefined },
  {
    before,
    patched,
    subresource,
  }: {
    readonly before: KubernetesObject & JsonMap;
    readonly patched: KubernetesObject & JsonMap;
    readonly subresource: string | undefined;
  },
): KubernetesObject & JsonMap {
  if (subresource === 'status') {
    if (kind.hasStatus === true) return { ...before, status: patched['status'] };
    throw rejection(404, 'NotFound', `${kind.plural} have no status subresource`);
  }
  if (subresource !== undefined) {
    throw rejection(404, 'NotFound', `${kind.plural} have no subresource ${subresource}`);
  }
  return kind.hasStatus === true ? { ...patched, status: before['status'] } : patched;
}
