import { until } from '../until.ts';

/** Most conditions run kubectl, which would occupy half a core at a shorter interval. */
const POLL_INTERVAL_MS = 300;
const HANG_GUARD_MS = 300_000;

/**
 * `until` at the pace of Kubernetes.
 *
 * @throws Error that names the condition `what`, after `hangGuardMs`.
 */
export async function eventually(
  what: string,
  holds: () => Promise<boolean>,
  hangGuardMs = HANG_GUARD_MS,
): Promise<void> {
  await until(holds, what, { pollMs: POLL_INTERVAL_MS, hangGuardMs });
}
