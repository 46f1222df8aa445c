// The operator writes a status only when it changes, so its age does not show whether it is stale.
import { LEASES, type Lease } from '../../controller/lease.ts';
import {
  isReady,
  type AtomicClusterObject,
  type PodObject,
} from '../../observation/kubernetes-objects.ts';
import { PODS } from '../../resources/resource-types.ts';
import type { PluginDependencies } from '../io/dependencies.ts';
import { permissionFor, type PermissionTracker } from './permissions.ts';

export const OPERATOR_SELECTOR = 'app.kubernetes.io/name=atomic-operator';
/** The command that shows whether an operator is running, or has been scaled to zero. */
export const OPERATOR_CHECK = `kubectl get deployments,pods -A -l ${OPERATOR_SELECTOR}`;

/** A Lease that is older counts as lost. It allows for a change of the holder, and for clocks that differ. */
const LEASE_AGE_MAX_MS = 60_000;

type Dependencies = Pick<PluginDependencies, 'api' | 'clock'>;

/** Returns why no operator works; undefined if one does, or without permission to find out. */
export async function operatorOutage(
  deps: Dependencies,
  permissions: PermissionTracker,
): Promise<string | undefined> {
  const pods = await permissions.attempt(permissionFor('list', PODS), () =>
    deps.api.list<PodObject>(PODS, { labelSelector: OPERATOR_SELECTOR }),
  );
  if (pods === undefined) return undefined;
  const ready = pods.items.filter(isReady);
  if (ready.length === 0) return 'no operator pod is ready';
  // A pod that waits for the Lease is ready too.
  const lost = await Promise.all(ready.map((pod) => hasLostLease(pod, deps, permissions)));
  return lost.every(Boolean) ? 'the operator has lost its Lease' : undefined;
}

/** Returns true only if the pod's flags name a Lease, and nobody has renewed it. */
async function hasLostLease(
  { metadata, spec }: PodObject,
  { api, clock }: Dependencies,
  permissions: PermissionTracker,
): Promise<boolean> {
  const args = spec?.containers.flatMap((container) => container.args ?? []) ?? [];
  const flag = (name: string): string | undefined =>
    args.find((arg) => arg.startsWith(`--${name}=`))?.split('=')[1];
  const name = flag('lease-name');
  const namespace = flag('lease-namespace') ?? metadata.namespace ?? '';
  if (name === undefined) return false;
  const isLost = await permissions.attempt(permissionFor('get', LEASES, namespace), async () => {
    const { renewTime } = (await api.get<Lease>(LEASES, { namespace, name }))?.spec ?? {};
    const ageMs = clock.wallTime().getTime() - Date.parse(renewTime ?? '');
    return !(ageMs < LEASE_AGE_MAX_MS);
  });
  return isLost ?? false;
}

/** Returns a warning if no operator works, or if it has not observed the latest spec of `cluster`. */
export function staleWarning(
  outage: string | undefined,
  cluster?: AtomicClusterObject,
): string | undefined {
  const isBehind = cluster?.status?.observedGeneration !== cluster?.metadata.generation;
  const cause = outage ?? (isBehind ? 'the operator has not observed the latest spec' : undefined);
  return cause && `the status may be stale, because ${cause}; check with ${OPERATOR_CHECK}`;
}
