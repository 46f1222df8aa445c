import type { Clock } from './clock.ts';

/** Resolves after `delayMs`, or as soon as `signal` is aborted. */
export async function pause(
  clock: Pick<Clock, 'after'>,
  delayMs: number,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) return;
  const over = Promise.withResolvers<undefined>();
  const wake = (): void => {
    over.resolve(undefined);
  };
  const cancel = clock.after(delayMs, wake);
  signal.addEventListener('abort', wake, { once: true });
  await over.promise;
  signal.removeEventListener('abort', wake);
  cancel();
}
