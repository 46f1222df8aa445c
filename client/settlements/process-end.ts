// Usage must not vanish with the process, and must not keep it alive for as long as the servers stay away.
import process from 'node:process';

const DELAY_MS = 60_000;

/** One listener of the process serves all clients. */
const listeners = new Set<() => void>();

function notify(): void {
  for (const listener of [...listeners]) listener();
}

/** Calls `listener` whenever the event loop has emptied. Returns a function that stops that. */
export function onProcessEnd(listener: () => void): () => void {
  if (listeners.size === 0) process.on('beforeExit', notify);
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0) process.off('beforeExit', notify);
  };
}

/** Keeps the process alive for `work`, up to a minute. Calls `giveUp` if it is about to end after that. */
export async function delayProcessEnd(work: Promise<unknown>, giveUp: () => void): Promise<void> {
  const timer = setTimeout(() => undefined, DELAY_MS);
  const stop = onProcessEnd(giveUp);
  await Promise.allSettled([work]);
  clearTimeout(timer);
  stop();
}
