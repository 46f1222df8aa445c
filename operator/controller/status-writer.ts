import { isDeepStrictEqual } from 'node:util';
import type { KubernetesApi } from './api-client.ts';
import type { KubernetesObject, ResourceType } from './kubernetes-object.ts';

/** A condition as defined by the Kubernetes API conventions. */
export type Condition = {
  readonly type: string;
  readonly status: 'True' | 'False' | 'Unknown';
  readonly observedGeneration?: number | undefined;
  /** Time of the last change of `status`. */
  readonly lastTransitionTime: string;
  /** One word in CamelCase. */
  readonly reason: string;
  readonly message: string;
};

export type NewCondition = Omit<Condition, 'lastTransitionTime'>;

/** Adds transition times to `current`: the time in `old` if the status is unchanged, else `now`. */
export function mergeConditions(
  old: readonly Condition[],
  current: readonly NewCondition[],
  now: string,
): readonly Condition[] {
  return current.map((condition) => {
    const before = old.find(({ type }) => type === condition.type);
    const isSame = before?.status === condition.status;
    return { ...condition, lastTransitionTime: isSame ? before.lastTransitionTime : now };
  });
}

/**
 * Replaces the status of an object, skipping the write if it is unchanged. Returns the updated
 * object, which should be passed to the next call.
 *
 * @throws ApiError; a conflict if `object` is stale.
 */
export async function writeStatus<T extends KubernetesObject & { readonly status?: unknown }>(
  api: Pick<KubernetesApi, 'patch'>,
  {
    type,
    object,
    status,
    fieldManager,
  }: {
    readonly type: ResourceType;
    readonly object: T;
    readonly status: NonNullable<T['status']>;
    readonly fieldManager: string;
  },
): Promise<T> {
  const desired = plain(status);
  const present = plain(object.status ?? {});
  if (isDeepStrictEqual(present, desired)) return object;
  const { name, namespace, uid, resourceVersion } = object.metadata;
  const key = { name, ...(namespace !== undefined && { namespace }) };
  const body = {
    metadata: { uid, resourceVersion },
    status: withNulls(present, desired),
  };
  return api.patch<T>(type, key, { body, subresource: 'status', fieldManager });
}

/**
 * Returns `desired` with null for each field that only `present` has, so a merge patch deletes it.
 */
function withNulls(present: unknown, desired: unknown): unknown {
  if (!isMap(present) || !isMap(desired)) return desired;
  const gone = Object.keys(present).filter((name) => !(name in desired));
  return Object.fromEntries([
    ...gone.map((name): [string, unknown] => [name, null]),
    ...Object.entries(desired).map(([name, value]): [string, unknown] => [
      name,
      withNulls(present[name], value),
    ]),
  ]);
}

function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Returns a value as the server receives it, without undefined fields. */
function plain(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value));
}
