import { setTimeout as sleep } from 'node:timers/promises';

/** Limits how long closing waits for a group that does not respond. */
const CLOSE_TIMEOUT_MS = 1_000;

/** Waits until unused amounts are returned to the group, but by default at most a second. */
export async function briefly(
  returned: Promise<unknown> | undefined,
  timeoutMs = CLOSE_TIMEOUT_MS,
): Promise<void> {
  const done = new AbortController();
  await Promise.race([returned, sleep(timeoutMs, undefined, { signal: done.signal })]);
  done.abort();
}
