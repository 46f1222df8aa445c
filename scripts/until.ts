import { setTimeout as pause } from 'node:timers/promises';

export type Pace = { readonly pollMs: number; readonly hangGuardMs: number };

/** For a condition that is cheap to check and depends on no other process. */
const IN_PROCESS: Pace = { pollMs: 2, hangGuardMs: 20_000 };
/** For a condition that waits for other programs, or sends them requests. */
export const OTHER_PROCESSES: Pace = { pollMs: 100, hangGuardMs: 120_000 };

/**
 * Polls until a condition holds. It is the only such loop in the tests and the tooling.
 *
 * @param what - names the condition. Default: its source code.
 * @throws Error that includes `what`, after `hangGuardMs`; or what the condition throws.
 */
export async function until(
  holds: () => boolean | Promise<boolean>,
  what = String(holds),
  { pollMs, hangGuardMs } = IN_PROCESS,
): Promise<void> {
  const end = performance.now() + hangGuardMs;
  while (!(await holds())) {
    if (performance.now() > end) throw new Error(`timed out waiting until ${what}`);
    await pause(pollMs);
  }
}
