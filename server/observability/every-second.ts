/**
 * Calls `callback` at each whole second of the wall clock, so that all members measure the same
 * intervals. A second that is less than half a second away is skipped, as after a pause.
 */
export function everySecond(callback: () => void): Disposable {
  let timer: NodeJS.Timeout;
  const arm = (): void => {
    const nowMs = Date.now();
    const delayMs = (Math.round(nowMs / 1_000) + 1) * 1_000 - nowMs;
    timer = setTimeout(() => {
      arm();
      callback();
    }, delayMs).unref();
  };
  arm();
  return {
    [Symbol.dispose]: () => {
      clearTimeout(timer);
    },
  };
}
