import { setTimeout as pause } from 'node:timers/promises';

/** Most conditions run kubectl, which would occupy half a core at a shorter interval. */
const POLL_INTERVAL_MS = 300;
const HANG_GUARD_MS = 300_000;

/**
 * Polls until a condition holds.
 *
 * @throws Error that names the condition `what`, after `hangGuardMs`.
 */
export async function eventually(
  what: string,
  holds: () => Promise<boolean>,
  hangGuardMs = HANG_GUARD_MS,
): Promise<void> {
  const end = performance.now() + hangGuardMs;
  while (!(await holds())) {
    if (performance.now() > end) throw new Error(`timed out waiting until ${what}`);
    await pause(POLL_INTERVAL_MS);
  }
}
