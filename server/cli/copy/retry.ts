import { performance } from 'node:perf_hooks';
import { pauseFor } from '../terminal.ts';

export type RetryLimits = { readonly timeoutMs: number; readonly signal: AbortSignal };

const PAUSE_MS = 200;

/** Repeats an idempotent call after transient errors. At the timeout, it throws the last one. */
export async function withRetries<T>(
  { timeoutMs, signal }: RetryLimits,
  isTransient: (error: unknown) => boolean,
  call: () => Promise<T>,
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    signal.throwIfAborted();
    try {
      return await call();
    } catch (error) {
      if (!isTransient(error) || performance.now() >= deadline) throw error;
    }
    await pauseFor(PAUSE_MS, signal);
  }
}
