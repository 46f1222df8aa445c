import { addAbortListener } from 'node:events';

/** Time and timers for controllers. Tests substitute a manual clock. */
export type Clock = {
  /** Returns monotonic milliseconds since an arbitrary origin. */
  now(): number;
  /** Runs `callback` once after `delayMs`; the returned function cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /** Returns the wall-clock time. For display only; it can jump. */
  wallTime(): Date;
};

/** The real clock. Its pending timers keep the process alive. */
export const systemClock: Clock = {
  now: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => {
      clearTimeout(timer);
    };
  },
  wallTime: () => new Date(),
};

/** Resolves with the result of `promise`, or with undefined if `signal` is aborted first. */
export async function unlessAborted<V>(
  promise: Promise<V>,
  signal: AbortSignal,
): Promise<V | undefined> {
  const aborted = Promise.withResolvers<undefined>();
  using _listener = addAbortListener(signal, () => {
    aborted.resolve(undefined);
  });
  return await Promise.race([promise, aborted.promise]);
}
