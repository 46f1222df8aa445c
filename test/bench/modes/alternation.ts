// How systems take turns on one machine.
import { setTimeout } from 'node:timers/promises';

/** These follow server/ports/resources/input-clock.ts, with a margin of one tick. */
const PAUSE_MS = 800;
const AFTER_PAUSE_MS = 800;

/**
 * Reverses the order in even rounds, so that one item's cleanup work does not always affect the
 * same successor.
 */
export function orderIn<Item>(round: number, items: readonly Item[]): readonly Item[] {
  return round % 2 === 1 ? items : items.toReversed();
}

/**
 * Stops the processes while `action` runs. An idle group of ours uses about a tenth of a core,
 * which the measured system would lack.
 */
export async function whileFrozen<Result>(
  pids: readonly number[],
  action: () => Promise<Result>,
): Promise<Result> {
  const startedAt = performance.now();
  await using frozen = new AsyncDisposableStack();
  // After a pause, a server rejects new commands for a moment, because they could be as old as the pause.
  frozen.defer(async () => {
    if (performance.now() - startedAt > PAUSE_MS) await setTimeout(AFTER_PAUSE_MS);
  });
  for (const pid of pids) {
    process.kill(pid, 'SIGSTOP');
    frozen.defer(() => {
      process.kill(pid, 'SIGCONT');
    });
  }
  return await action();
}
