import { conditionOf } from '../../api/condition.ts';
import { ApiError } from '../../controller/api-error.ts';
import { SERVICE_MONITORS } from '../../resources/resource-types.ts';
import { serviceMonitor } from '../../resources/service-monitor.ts';
import type { Attempts } from './attempts.ts';
import type { Monitored, Observed } from '../../observation/observed.ts';
import {
  ForeignObject,
  isControlledBy,
  keepObject,
  LeavingObject,
  type OwnerTools,
} from './ownership.ts';

/** ServiceMonitors are not watched, so poll: the CRD may be installed or the object deleted. */
const LOOK_AGAIN_MS = 300_000;

/** Value of `desired` while a disabled ServiceMonitor could not be deleted yet. */
const LEFT = 'none';

/** Result of the last check of the ServiceMonitor. */
export type MonitorMemory = {
  readonly wanted: string;
  readonly monitored: Monitored | undefined;
  readonly lookAgainMs: number;
};

const GONE: MonitorMemory = { wanted: '', monitored: undefined, lookAgainMs: 0 };

/**
 * Creates, updates or deletes the ServiceMonitor according to the spec. A missing CRD or a
 * rejection is reported in the result and does not block the rest of the reconciliation.
 */
export async function keepServiceMonitor(
  observed: Observed,
  known: MonitorMemory | undefined,
  tools: OwnerTools & { readonly attempts: Attempts; readonly nowMs: number },
): Promise<MonitorMemory> {
  const { monitoring } = observed.spec;
  const { owner, nowMs } = tools;
  const isWanted = monitoring.serviceMonitor === 'Enabled';
  const object = serviceMonitor(observed, owner);
  const wanted = isWanted ? JSON.stringify(object) : '';
  if (known?.wanted === wanted && (!isWanted || nowMs < known.lookAgainMs)) return known;
  if (!isWanted) {
    const mayExist = known?.monitored?.reason === 'Created' || wasMade(observed);
    return mayExist ? withoutMonitor(observed, tools) : GONE;
  }
  const monitored = await make(object, tools);
  const lookAgainMs = monitored === undefined ? nowMs : nowMs + LOOK_AGAIN_MS;
  return { wanted, monitored, lookAgainMs };
}

/** Deletes the ServiceMonitor. A failed deletion is remembered and retried. */
async function withoutMonitor(
  observed: Observed,
  tools: OwnerTools & { readonly attempts: Attempts; readonly nowMs: number },
): Promise<MonitorMemory> {
  const { attempts, nowMs: lookAgainMs } = tools;
  const what = `ServiceMonitor ${observed.name}`;
  await attempts.write(what, () => remove(observed, tools));
  const monitored = { reason: 'Created', message: '' } as const;
  return attempts.troubles.has(what) ? { wanted: LEFT, monitored, lookAgainMs } : GONE;
}

/** Applies the ServiceMonitor. Returns undefined while one of a former cluster is terminating. */
async function make(
  object: ReturnType<typeof serviceMonitor>,
  tools: OwnerTools,
): Promise<Monitored | undefined> {
  try {
    // ServiceMonitors are not cached, so read the live object.
    const live = await tools.api.get(SERVICE_MONITORS, object.metadata);
    await keepObject({ type: SERVICE_MONITORS, object }, live, tools);
    return { reason: 'Created', message: 'the ServiceMonitor selects all members' };
  } catch (error) {
    if (error instanceof LeavingObject) return undefined;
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

async function remove({ namespace, name }: Observed, { api, owner }: OwnerTools): Promise<void> {
  const key = { namespace, name };
  const live = await api.get(SERVICE_MONITORS, key);
  if (live === undefined || !isControlledBy(live, owner.uid)) return;
  const { uid = '' } = live.metadata;
  await api.delete(SERVICE_MONITORS, key, { preconditions: { uid } });
}

/**
 * Returns whether the status shows that a previous operator instance created the ServiceMonitor.
 */
function wasMade({ status }: Observed): boolean {
  return conditionOf(status, 'Monitored')?.status === 'True';
}
