// Some settings of a pod exist in both `spec.pod` and `spec.podTemplate`.
import { isMap, valueAt } from '../../../controller/merge-patch.ts';
import type { AtomicClusterSpec } from '../cluster-spec.ts';
import { CONTAINERS } from '../../names.ts';
import { millicoresOf } from '../../fields/quantity.ts';

type Settings = Partial<Pick<AtomicClusterSpec, 'podTemplate'>>;
type ResourceKind = 'requests' | 'limits';

const REQUIRED_NODES = [
  'affinity',
  'nodeAffinity',
  'requiredDuringSchedulingIgnoredDuringExecution',
];

/** Returns the requests or limits that `spec.podTemplate` gives the server, and their path. */
export function overriddenResources(
  { podTemplate }: Settings,
  kind: ResourceKind,
): { readonly path: string; readonly values: Readonly<Record<string, unknown>> } {
  const containers = podTemplate?.spec?.containers ?? [];
  const index = containers.findIndex(({ name }) => name === CONTAINERS.server);
  const values = valueAt(containers[index], ['resources', kind]);
  return {
    path: `spec.podTemplate.spec.containers[${index}].resources.${kind}`,
    values: isMap(values) ? values : {},
  };
}

/** Returns the path of the field that sets the server's memory request or limit. */
export function memoryField(spec: Settings, kind: ResourceKind): string {
  const { path, values } = overriddenResources(spec, kind);
  return `${isSet(values['memory']) ? path : `spec.pod.resources.${kind}`}.memory`;
}

/** Returns a message for each setting in `spec.pod` that `spec.podTemplate` would defeat. */
export function repeatedSettings(spec: AtomicClusterSpec): readonly string[] {
  return [...repeatedResources(spec), ...repeatedPlacement(spec)];
}

function repeatedResources(spec: AtomicClusterSpec): readonly string[] {
  return (['requests', 'limits'] as const).flatMap((kind) => {
    const { path, values } = overriddenResources(spec, kind);
    return Object.entries(spec.pod.resources[kind] ?? {})
      .filter(
        ([name, value]) => isSet(values[name]) && !isSameQuantity(String(values[name]), value),
      )
      .map(([name]) => `spec.pod.resources.${kind}.${name} and ${path}.${name}: set only one`);
  });
}

/** Kubernetes keeps thousandths of every resource, so this also compares `1Gi` with `1024Mi`. */
function isSameQuantity(a: string, b: string): boolean {
  return millicoresOf(a) === millicoresOf(b);
}

function repeatedPlacement({ pod, podTemplate }: AtomicClusterSpec): readonly string[] {
  const valuesAt = (path: readonly string[]) =>
    [pod, podTemplate?.spec].map((settings) => valueAt(settings, path)).filter(isSet);
  const message = (path: readonly string[], remedy: string) =>
    `spec.pod.${path.join('.')} and spec.podTemplate.spec.${path.join('.')}: ${remedy}`;
  const labels = Object.keys(pod.nodeSelector ?? {}).map((label) => ['nodeSelector', label]);
  const messages = [['priorityClassName'], ...labels]
    .filter((path) => new Set(valuesAt(path)).size > 1)
    .map((path) => message(path, 'set only one'));
  // The terms of both would be appended, and Kubernetes accepts a node that matches any term.
  if (valuesAt(REQUIRED_NODES).length > 1) {
    messages.push(message(REQUIRED_NODES, 'a node could match either, so combine them in one'));
  }
  return messages;
}

/** The merge ignores null. */
function isSet(value: unknown): boolean {
  return value !== undefined && value !== null;
}
