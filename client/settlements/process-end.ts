// Postponed usage delays the end of the process, but not for as long as the servers may stay away.
import process from 'node:process';

const DELAY_MS = 60_000;

/** One listener serves all clients. */
const onEnd = new Set<() => void>();

function notify(): void {
  for (const giveUp of onEnd) giveUp();
}

/** Keeps the process alive for `work`, up to a minute. Calls `giveUp` if it is about to end after that. */
export async function delayProcessEnd(work: Promise<unknown>, giveUp: () => void): Promise<void> {
  const timer = setTimeout(() => undefined, DELAY_MS);
  if (onEnd.size === 0) process.on('beforeExit', notify);
  onEnd.add(giveUp);
  await Promise.allSettled([work]);
  clearTimeout(timer);
  onEnd.delete(giveUp);
  if (onEnd.size === 0) process.off('beforeExit', notify);
}
