// Preloaded into a server with --import, to run its self-check every second instead of every
// minute. The server has no flag for the interval.

const DEFAULT_INTERVAL_MS = 60_000;
const INTERVAL_MS = 1_000;

globalThis.setTimeout = new Proxy(setTimeout, {
  apply(target, self, [callback, delayMs, ...rest]: unknown[]): unknown {
    const isSelfCheck =
      delayMs === DEFAULT_INTERVAL_MS && new Error().stack?.includes('SelfCheck.start') === true;
    return Reflect.apply(target, self, [callback, isSelfCheck ? INTERVAL_MS : delayMs, ...rest]);
  },
});
