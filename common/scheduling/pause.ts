/** The timers of a clock, which tests and the simulator control. `after` returns a function that cancels. */
type Timers = { after(delayMs: number, callback: () => void): () => void };

/** Resolves after `delayMs`, or as soon as `signal` is aborted. */
export async function pause(clock: Timers, delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted || delayMs <= 0) return;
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
