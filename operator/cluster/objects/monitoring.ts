import { hasCreatedMonitor } from '../../api/conditions/recorded-problems.ts';
import { LABELS, selectorLabels } from '../../api/names.ts';
import { ApiError } from '../../controller/api-error.ts';
import type { KubernetesObject, OwnerReference } from '../../controller/kubernetes-object.ts';
import { SERVICE_MONITORS } from '../../resources/resource-types.ts';
import { WRITE_RETRY_MS, type Writing } from './write-attempts.ts';
import type { Monitored, Observed } from '../../observation/observed.ts';
import {
  ForeignObject,
  isControlledBy,
  ensureObject,
  TerminatingObject,
  type OwnerDependencies,
} from './ownership.ts';
import { ownedMetadata, withCustomMetadata } from '../../resources/custom-metadata.ts';

/** ServiceMonitors are not watched, so poll: the CRD may be installed or the object deleted. */
const RECHECK_MS: Readonly<Record<Monitored['reason'], number>> = {
  Created: 300_000,
  CRDMissing: 300_000,
  ForeignObject: WRITE_RETRY_MS,
  Rejected: WRITE_RETRY_MS,
};

/** Value of `desired` while a disabled ServiceMonitor could not be deleted yet. */
const PENDING_DELETION = 'none';

/** Result of the last check of the ServiceMonitor. */
type MonitorMemory = {
  readonly desired: string;
  readonly monitored: Monitored | undefined;
  readonly recheckAtMs: number;
};

const GONE: MonitorMemory = { desired: '', monitored: undefined, recheckAtMs: 0 };

/**
 * Creates, updates or deletes the ServiceMonitor of one cluster according to the spec. A missing CRD
 * or a rejection is reported in `view`, and does not block the other steps.
 */
export class ClusterMonitor {
  #last: MonitorMemory | undefined;

  get view(): Monitored | undefined {
    return this.#last?.monitored;
  }

  /** Makes the next `reconcile` check the ServiceMonitor again. */
  invalidate(): void {
    this.#last &&= { ...this.#last, recheckAtMs: 0 };
  }

  async reconcile(observed: Observed, run: Writing): Promise<void> {
    this.#last = await check(observed, this.#last, run);
  }
}

async function check(
  observed: Observed,
  known: MonitorMemory | undefined,
  deps: Writing,
): Promise<MonitorMemory> {
  const { monitoring } = observed.spec;
  const nowMs = deps.clock.now();
  const isEnabled = monitoring.serviceMonitor === 'Enabled';
  const object = serviceMonitor(observed, deps.owner);
  const desired = isEnabled ? JSON.stringify(object) : '';
  if (known?.desired === desired && (!isEnabled || nowMs < known.recheckAtMs)) return known;
  if (!isEnabled) {
    const mayExist = known?.monitored?.reason === 'Created' || hasCreatedMonitor(observed.status);
    return mayExist ? deleteMonitor(observed, deps) : GONE;
  }
  const monitored = await applyMonitor(object, deps);
  const recheckAtMs = monitored === undefined ? nowMs : nowMs + RECHECK_MS[monitored.reason];
  return { desired, monitored, recheckAtMs };
}

/** Deletes the ServiceMonitor. A failed deletion is remembered and retried. */
async function deleteMonitor(observed: Observed, deps: Writing): Promise<MonitorMemory> {
  const { attempts } = deps;
  const recheckAtMs = deps.clock.now();
  const what = `ServiceMonitor ${observed.name}`;
  await attempts.write(what, () => remove(observed, deps));
  const monitored = { reason: 'Created', message: '' } as const;
  return attempts.failures.has(what) ? { desired: PENDING_DELETION, monitored, recheckAtMs } : GONE;
}

/** Applies the ServiceMonitor. Returns undefined while one of a former cluster is terminating. */
async function applyMonitor(
  object: ReturnType<typeof serviceMonitor>,
  deps: OwnerDependencies,
): Promise<Monitored | undefined> {
  try {
    // ServiceMonitors are not cached, so read the live object.
    const live = await deps.api.get(SERVICE_MONITORS, object.metadata);
    await ensureObject({ type: SERVICE_MONITORS, object }, live, deps);
    return { reason: 'Created', message: 'the ServiceMonitor selects all members' };
  } catch (error) {
    if (error instanceof TerminatingObject) return undefined;
    if (error instanceof ForeignObject) return { reason: 'ForeignObject', message: error.message };
    if (!(error instanceof ApiError) || error.isConflict) throw error;
    if (error.code !== 404) return { reason: 'Rejected', message: error.message };
    const advice =
      'install the Prometheus operator, or set spec.monitoring.serviceMonitor: Disabled';
    return {
      reason: 'CRDMissing',
      message: `monitoring.coreos.com/v1 is not available: ${advice}`,
    };
  }
}

async function remove(
  { namespace, name }: Observed,
  { api, owner }: OwnerDependencies,
): Promise<void> {
  const key = { namespace, name };
  const live = await api.get(SERVICE_MONITORS, key);
  if (live === undefined || !isControlledBy(live, owner.uid)) return;
  const { uid = '' } = live.metadata;
  await api.delete(SERVICE_MONITORS, key, { preconditions: { uid } });
}

/**
 * Returns a ServiceMonitor that scrapes all members, ready or not, through the headless Service,
 * the only one with the `http` port. Samples are labeled with the cluster name.
 */
function serviceMonitor(
  { namespace, name, spec }: Observed,
  owner: OwnerReference,
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  const metadata = ownedMetadata({ namespace, name }, owner);
  const labels = { ...spec.monitoring.labels, ...metadata.labels };
  return {
    metadata: withCustomMetadata({ ...metadata, labels }, spec.commonMetadata),
    spec: {
      selector: { matchLabels: selectorLabels(name) },
      targetLabels: [LABELS.cluster],
      endpoints: [{ port: 'http', path: '/metrics' }],
    },
  };
}
