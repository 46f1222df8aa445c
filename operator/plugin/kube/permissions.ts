import { ApiError } from '../../controller/api-error.ts';
import { PluginError } from '../io/failure.ts';
import type { ResourceType } from '../../controller/kubernetes-object.ts';
import type { PluginDependencies } from '../io/dependencies.ts';

/** An RBAC permission. */
export type Permission = {
  readonly verb: string;
  /** Includes the API group, such as `statefulsets.apps`. */
  readonly resource: string;
  readonly subresource?: string;
  /** Undefined for all namespaces. */
  readonly namespace?: string | undefined;
};

/** Returns the `kubectl auth can-i` command that checks a permission. */
export function canI({ verb, resource, subresource, namespace }: Permission): string {
  const of = subresource === undefined ? '' : ` --subresource=${subresource}`;
  const where = namespace === undefined ? ' -A' : ` -n ${namespace}`;
  return `kubectl auth can-i ${verb} ${resource}${of}${where}`;
}

/** The information that is unavailable without permission to read each resource. */
const INFORMATION_BY_RESOURCE: Readonly<Record<string, string>> = {
  pods: 'the pods',
  'pods/proxy': 'log indexes and lag',
  persistentvolumeclaims: 'the volumes',
  'leases.coordination.k8s.io': 'whether the operator holds its Lease',
  'events.events.k8s.io': 'the events',
};

/** Describes what a missing permission hides, with the command that checks the permission. */
export function missingPermissionText(permission: Permission): string {
  const { resource, subresource, namespace } = permission;
  const what = subresource === undefined ? resource : `${resource}/${subresource}`;
  const isOperator = what === 'pods' && namespace === undefined;
  const information = isOperator
    ? 'whether the operator is running, so the status may be stale'
    : INFORMATION_BY_RESOURCE[what];
  return `cannot show ${information ?? what}: permission denied; check with ${canI(permission)}`;
}

/** Records the permissions that optional requests were denied, so that each is reported once. */
export class PermissionTracker {
  readonly #missing = new Map<string, Permission>();

  get missing(): readonly Permission[] {
    return [...this.#missing.values()];
  }

  /**
   * Runs `call`. On HTTP 403, records the permission and returns undefined; rethrows other errors.
   */
  async attempt<T>(permission: Permission, call: () => Promise<T>): Promise<T | undefined> {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== 403) throw error;
      this.#missing.set(canI(permission), permission);
      return undefined;
    }
  }
}

/** Runs a request that the command requires. @throws PluginError if permission is denied. */
export async function withPermission<T>(
  permission: Permission,
  call: () => Promise<T>,
): Promise<T> {
  try {
    return await call();
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 403) throw error;
    const { verb, resource, subresource, namespace } = permission;
    const what = subresource === undefined ? resource : `${resource}/${subresource}`;
    const where = namespace === undefined ? '' : ` in namespace ${namespace}`;
    throw new PluginError(
      `cannot ${verb} ${what}${where}: permission denied; ask an administrator for it, and ` +
        `check with ${canI(permission)} (${error.message})`,
    );
  }
}

/** Returns the permission for `verb` on a kind of resource. */
export function permissionFor(
  verb: string,
  { plural, group }: ResourceType,
  namespace?: string,
): Permission {
  return { verb, resource: group === '' ? plural : `${plural}.${group}`, namespace };
}

/** Returns an API whose requests throw a PluginError that names the permission if it is denied. */
export function required(api: PluginDependencies['api']): PluginDependencies['api'] {
  return {
    get: (type, key) =>
      withPermission(permissionFor('get', type, key.namespace), () => api.get(type, key)),
    list: (type, where) =>
      withPermission(permissionFor('list', type, where?.namespace), () => api.list(type, where)),
    create: (type, object) =>
      withPermission(permissionFor('create', type, object.metadata.namespace), () =>
        api.create(type, object),
      ),
    patch: (type, key, patch) =>
      withPermission(permissionFor('patch', type, key.namespace), () =>
        api.patch(type, key, patch),
      ),
  };
}
