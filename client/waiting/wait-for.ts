/** Why a caller stops waiting. */
export type WaitEnd = 'timeout' | 'cancelled';

/**
 * Returns the result of `work`. If the timeout passes or the signal aborts first, it rejects with the
 * error that `giveUp` returns, and the work continues. It keeps waiting if `giveUp` returns none.
 */
export function waitFor<Value>(
  work: Promise<Value>,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
  giveUp: (end: WaitEnd) => Error | undefined,
): Promise<Value> {
  const { promise, resolve, reject } = Promise.withResolvers<Value>();
  const leave = (): void => {
    clearTimeout(timer);
    signal?.removeEventListener('abort', cancel);
  };
  const fail = (error: unknown): void => {
    leave();
    reject(error);
  };
  const stop = (end: WaitEnd): void => {
    const error = giveUp(end);
    if (error !== undefined) fail(error);
  };
  const cancel = (): void => {
    stop('cancelled');
  };
  const timer = setTimeout(stop, timeoutMs, 'timeout');
  signal?.addEventListener('abort', cancel);
  work.then((value) => {
    leave();
    resolve(value);
  }, fail);
  if (signal?.aborted === true) cancel();
  return promise;
}
