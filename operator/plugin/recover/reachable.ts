import { isReady, type PodObject } from '../../observation/kubernetes-objects.ts';
import { ApiError } from '../../controller/api-error.ts';
import { delay } from '../../controller/clock.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import { PODS } from '../../resources/resource-types.ts';
import type { PluginDependencies } from '../dependencies.ts';
import type { CommandContext } from '../dependencies.ts';

const POLL_INTERVAL_MS = 250;
/** Long enough for several readiness probes, which run every two seconds. */
const READY_TIMEOUT_MS = 15_000;
const FORBIDDEN = 403;

/**
 * Waits until a survivor's pod is ready, because the Service routes clients only to ready pods.
 * Returns false on timeout or interruption.
 */
export async function untilReachable(
  { status }: RecoveryObject,
  { deps, terminal }: CommandContext,
): Promise<boolean> {
  const stop = terminal.stopSignal();
  const survivors = status?.plan?.survivors ?? [];
  const end = deps.clock.now() + READY_TIMEOUT_MS;
  while (!stop.aborted && deps.clock.now() < end) {
    if (await isAnyReady(survivors, deps)) return true;
    await delay(deps.clock, POLL_INTERVAL_MS, stop);
  }
  return false;
}

/** Also returns true if the user lacks permission to read pods. */
async function isAnyReady(
  pods: readonly string[],
  { api, namespace }: PluginDependencies,
): Promise<boolean> {
  try {
    const found = await Promise.all(
      pods.map((name) => api.get<PodObject>(PODS, { namespace, name })),
    );
    return found.some(isReady);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    // Any other API error may be temporary, so the caller retries.
    return error.code === FORBIDDEN;
  }
}
