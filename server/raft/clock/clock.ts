import { performance } from 'node:perf_hooks';
import { MonotonicMs } from '../../../common/model/ids.ts';

/** Monotonic time and timers. The simulator injects its own implementation. */
export type Clock = {
  now(): MonotonicMs;
  /** Runs `callback` once after `delayMs`; the returned function cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /** Runs `callback` after the event loop has handled pending I/O. */
  afterPendingInput(callback: () => void): void;
};

/** The callbacks that are due in the same millisecond and share one timer. */
type SharedTimer = {
  readonly callbacks: Set<{ readonly run: () => void }>;
  readonly timer: NodeJS.Timeout;
};

const sharedTimers = new Map<number, SharedTimer>();

function sharedTimerAt(dueAt: number, delayMs: number): SharedTimer {
  const known = sharedTimers.get(dueAt);
  if (known !== undefined) return known;
  const callbacks: SharedTimer['callbacks'] = new Set();
  const timer = setTimeout(() => {
    sharedTimers.delete(dueAt);
    for (const entry of callbacks) {
      callbacks.delete(entry);
      entry.run();
    }
  }, Math.ceil(delayMs));
  timer.unref();
  const shared = { callbacks, timer };
  sharedTimers.set(dueAt, shared);
  return shared;
}

/**
 * The process's monotonic clock. Its timers do not keep the process alive. Timers that are due in
 * the same millisecond run in one callback, so that their messages are sent in one batch.
 */
export const systemClock: Clock = {
  now: () => MonotonicMs(performance.now()),
  after(delayMs, callback) {
    const dueAt = Math.ceil(performance.now() + delayMs);
    const { callbacks, timer } = sharedTimerAt(dueAt, delayMs);
    const entry = { run: callback };
    callbacks.add(entry);
    return () => {
      if (!callbacks.delete(entry) || callbacks.size > 0) return;
      clearTimeout(timer);
      if (sharedTimers.get(dueAt)?.callbacks === callbacks) sharedTimers.delete(dueAt);
    };
  },
  afterPendingInput(callback) {
    setImmediate(callback);
  },
};
