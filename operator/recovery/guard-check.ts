import { isDeepStrictEqual } from 'node:util';
import {
  APPROVALS_GUARD,
  approvalsGuard,
  type Guard,
  type GuardObject,
} from '../api/definitions/guard-policy.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { ApiError } from '../controller/api-error.ts';
import type { Clock } from '../controller/clock.ts';
import { keyText, type KubernetesObject } from '../controller/kubernetes-object.ts';
import { isMap } from '../controller/merge-patch.ts';
import { ADMISSION_POLICIES, ADMISSION_POLICY_BINDINGS } from '../resources/resource-types.ts';

/** How long a result is cached, which saves requests while a recovery waits for the policy. */
const CACHE_TTL_MS = 10_000;

const REMEDY = 'ask an administrator to apply deploy/guard-policies.yaml from this version';

type GuardState =
  | { readonly type: 'unguarded'; readonly why: string }
  /** `since` is the API server's ISO 8601 timestamp of the guard's last change. */
  | { readonly type: 'guarded'; readonly since: string };

type GuardCheckOptions = {
  readonly api: KubernetesApi;
  readonly clock: Clock;
  /** Skips the check, because the administrator enforces approval permissions by other means. */
  readonly guardedElsewhere: boolean;
};

/** Checks that the admission policy which enforces approval permissions is installed. */
export class GuardCheck {
  readonly #options: GuardCheckOptions;
  #cached: { readonly guard: GuardState; readonly atMs: number } | undefined;

  constructor(options: GuardCheckOptions) {
    this.#options = options;
  }

  /**
   * Returns why the approver's permission may not have been checked, with the remedy, or undefined
   * if it was checked. The recovery must be newer than the guard, because the guard did not
   * validate anything written before it was installed.
   *
   * @throws ApiError if the request to the API server fails.
   */
  async unguarded({ metadata }: Pick<KubernetesObject, 'metadata'>): Promise<string | undefined> {
    if (this.#options.guardedElsewhere) return undefined;
    const guard = await this.#check(CACHE_TTL_MS);
    if (guard.type === 'unguarded') return guard.why;
    const { name, creationTimestamp = '' } = metadata;
    // Both timestamps come from the API server and have a resolution of one second.
    if (Date.parse(creationTimestamp) > Date.parse(guard.since)) return undefined;
    return (
      `the approver's permission may not have been checked, because ${name} ` +
      `(${creationTimestamp}) is not newer than the approval guard policy (${guard.since}); ` +
      'create a new recovery'
    );
  }

  /**
   * Returns why approval permissions are not enforced, with the remedy, or undefined if they are.
   * The result may be up to `maxAgeMs` old.
   *
   * @throws ApiError if the request to the API server fails.
   */
  async problem(maxAgeMs: number): Promise<string | undefined> {
    if (this.#options.guardedElsewhere) return undefined;
    const guard = await this.#check(maxAgeMs);
    return guard.type === 'unguarded' ? guard.why : undefined;
  }

  async #check(maxAgeMs: number): Promise<GuardState> {
    // The age of a result counts from the request, not from the response.
    const atMs = this.#options.clock.now();
    if (this.#cached !== undefined && atMs - this.#cached.atMs < maxAgeMs) {
      return this.#cached.guard;
    }
    const guard = await checkGuard(this.#options.api);
    this.#cached = { guard, atMs };
    return guard;
  }
}

async function checkGuard(api: KubernetesApi): Promise<GuardState> {
  const { policy, binding } = approvalsGuard();
  const key = { name: APPROVALS_GUARD };
  try {
    const [foundPolicy, foundBinding] = await Promise.all([
      api.get<Guard['policy']>(ADMISSION_POLICIES, key),
      api.get<Guard['binding']>(ADMISSION_POLICY_BINDINGS, key),
    ]);
    const why = mismatchOf(policy, foundPolicy) ?? mismatchOf(binding, foundBinding);
    if (why !== undefined) return { type: 'unguarded', why };
    return { type: 'guarded', since: lastChange([foundPolicy, foundBinding]) };
  } catch (error) {
    if (!(error instanceof ApiError && error.code === 403)) throw error;
    const why =
      `the operator has no permission to read the approval guard policy (${error.message}). ` +
      `First ${REMEDY}. Then allow the operator to get the policy and binding ` +
      `${APPROVALS_GUARD}, as the chart does with guardPolicies.enabled=true. If approval ` +
      'permissions are enforced by other means, start the operator with ' +
      '--approvals-guarded-elsewhere';
    return { type: 'unguarded', why };
  }
}

/** Returns the latest time at which one of the objects was created or had its spec changed. */
function lastChange(objects: readonly (KubernetesObject | undefined)[]): string {
  const times = objects.flatMap((object) => {
    const { creationTimestamp = '', managedFields = [] } = object?.metadata ?? {};
    const changes = managedFields.filter(({ fieldsV1 }) => isMap(fieldsV1) && 'f:spec' in fieldsV1);
    return [creationTimestamp, ...changes.map(({ time = '' }) => time)];
  });
  // The timestamps share one format, so they sort chronologically.
  return times.sort().at(-1) ?? '';
}

/**
 * Returns how an installed guard object differs from the expected one, or undefined if it matches.
 */
function mismatchOf(expected: GuardObject, found: GuardObject | undefined): string | undefined {
  const what = `${expected.kind} ${keyText(expected.metadata)}`;
  if (found === undefined) return `${what} does not exist; ${REMEDY}`;
  if (found.metadata.deletionTimestamp !== undefined) return `${what} is being deleted; ${REMEDY}`;
  const wanted: Readonly<Record<string, unknown>> = expected.spec ?? {};
  const spec: Readonly<Record<string, unknown>> = found.spec ?? {};
  const fields = [...new Set([...Object.keys(wanted), ...Object.keys(spec)])];
  const differing = fields.filter((field) => !matchesExpected(field, wanted[field], spec[field]));
  if (differing.length === 0) return undefined;
  return `${what} differs from this version in ${differing.join(', ')}; ${REMEDY}`;
}

/** Compares the spec itself, because a version label can stay the same when a policy is edited. */
function matchesExpected(field: string, expected: unknown, found: unknown): boolean {
  // Additional actions such as Audit do not matter as long as the request is denied.
  if (field === 'validationActions') return Array.isArray(found) && found.includes('Deny');
  return isDeepStrictEqual(withoutEmpty(found), withoutEmpty(expected));
}

/** Removes empty values, which the API server may omit or fill in. */
function withoutEmpty(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map(withoutEmpty);
  if (typeof value !== 'object' || value === null) return value ?? undefined;
  const entries = Object.entries(value)
    .map(([key, field]) => [key, withoutEmpty(field)] as const)
    .filter(([, field]) => field !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}
