/**
 * The field manager of an administrator's changes. Flux removes every field that a manifest omits if
 * the name of its manager starts with `kubectl`, as kubectl's default names do.
 */
export const ADMIN_MANAGER = 'atomicraft-admin';

/** Returns the start of a kubectl command that changes a cluster, for messages that suggest one. */
export function changeCommand(
  verb: 'annotate' | 'edit' | 'patch',
  { name, namespace }: { readonly name: string; readonly namespace: string },
): string {
  return `kubectl ${verb} ac/${name} -n ${namespace} --field-manager=${ADMIN_MANAGER}`;
}
