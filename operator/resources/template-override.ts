import type { AtomicClusterSpec } from '../api/cluster/cluster-spec.ts';
import { CONTAINERS } from '../api/names.ts';
import { RESTRICTED_CONTAINER } from './pod-security.ts';
import { isMap } from '../controller/merge-patch.ts';

type Fields = Readonly<Record<string, unknown>>;
type Override = AtomicClusterSpec['podTemplate'];

/** Lists whose elements are merged by `name`. */
const KEYED_LISTS = new Set(['containers', 'initContainers', 'volumes', 'env', 'imagePullSecrets']);

/** Returns the template with `spec.podTemplate` merged in. Added containers are restricted too. */
export function withOverride<Template extends Fields>(
  template: Template,
  override: Override,
): Template {
  const { containers, initContainers } = override?.spec ?? {};
  const restricted = (added: readonly { readonly name: string }[] | undefined) =>
    added
      ?.filter(({ name }) => name !== CONTAINERS.server)
      .map(({ name }) => ({ name, securityContext: RESTRICTED_CONTAINER }));
  const spec = { containers: restricted(containers), initContainers: restricted(initContainers) };
  return merged(merged(template, { spec }), override);
}

/**
 * Merges an override into a part of a pod template. Objects are merged by field and keyed lists by
 * name, as in a strategic merge patch. Unlike there, other lists are appended and null is ignored,
 * so that an override never removes an argument, a mount or a constraint of the operator.
 */
function merged<Base extends Fields>(base: Base, override: Fields = {}): Base {
  // The API server and Helm may reorder fields, and the template's hash must not depend on that.
  const fields = Object.keys(override)
    .filter((name) => override[name] !== null && override[name] !== undefined)
    .sort()
    .map((name) => [name, mergedField(name, base[name], override[name])] as const);
  return { ...base, ...Object.fromEntries(fields) };
}

function mergedField(name: string, base: unknown, override: unknown): unknown {
  if (isMap(override)) return merged(isMap(base) ? base : {}, override);
  if (!isList(override)) return override;
  const result = isList(base) ? [...base] : [];
  for (const element of override) {
    const isKeyed = KEYED_LISTS.has(name) && isMap(element);
    const at = isKeyed ? result.findIndex((one) => hasName(one, element['name'])) : -1;
    if (at === -1) result.push(mergedField('', undefined, element));
    else result[at] = mergedField('', result[at], element);
  }
  return result;
}

function hasName(value: unknown, name: unknown): boolean {
  return isMap(value) && value['name'] === name;
}

function isList(value: unknown): value is readonly unknown[] {
  return Array.isArray(value);
}
