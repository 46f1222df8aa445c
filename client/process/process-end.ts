// Usage must not vanish with the process, and must not keep it alive for as long as the servers stay away.
import process from 'node:process';
import { FleetingMap } from '../../common/scheduling/fleeting-map.ts';

const DELAY_MS = 60_000;

type Listener = () => void;

/** Returns a function that adds a listener, and returns what removes it. The process gets only one. */
function listenersOf(event: 'beforeExit' | 'exit'): (listener: Listener) => () => void {
  const listeners = new FleetingMap<number, Listener>();
  let added = 0;
  const notify = (): void => {
    // After an exit, a listener that another one has added would get no further chance.
    const due = event === 'exit' ? listeners.values() : [...listeners.values()];
    for (const listener of due) listener();
  };
  return (listener) => {
    if (listeners.size === 0) process.on(event, notify);
    const number = added++;
    listeners.set(number, listener);
    return () => {
      listeners.delete(number);
      if (listeners.size === 0) process.off(event, notify);
    };
  };
}

/** Calls a listener whenever the event loop has emptied. Returns a function that stops that. */
export const onProcessEnd = listenersOf('beforeExit');

/** As `onProcessEnd`, for the exit itself, as by `process.exit` or an uncaught error. Only synchronous work runs then. */
export const onProcessExit = listenersOf('exit');

/** Keeps the process alive for `work`, up to a minute. Calls `giveUp` if it is about to end after that. */
export async function delayProcessEnd(work: Promise<unknown>, giveUp: () => void): Promise<void> {
  const timer = setTimeout(() => undefined, DELAY_MS);
  const stop = onProcessEnd(giveUp);
  await Promise.allSettled([work]);
  clearTimeout(timer);
  stop();
}
