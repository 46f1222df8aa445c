import { isDeepStrictEqual } from 'node:util';
import type { KubernetesApi } from './api-client.ts';
import type { KubernetesObject, ResourceType } from './kubernetes-object.ts';
import { replacementPatch } from './merge-patch.ts';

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
  options: {
    readonly type: ResourceType;
    readonly object: T;
    readonly status: NonNullable<T['status']>;
    readonly fieldManager: string;
  },
): Promise<T> {
  const { type, object, status, fieldManager } = options;
  const desired = plain(status);
  const present = plain(object.status ?? {});
  if (isDeepStrictEqual(present, desired)) return object;
  const { uid, resourceVersion } = object.metadata;
  const body = {
    metadata: { uid, resourceVersion },
    status: replacementPatch(desired, present),
  };
  return api.patch<T>(type, object.metadata, { body, subresource: 'status', fieldManager });
}

/** Returns a value as the server receives it, without undefined fields. */
function plain(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value));
}
