import process from 'node:process';
import { setFlagsFromString } from 'node:v8';

const FLAGS = [
  // Number of calls after which V8 optimizes a function (the defaults are 400, 500 and 3000). With
  // the defaults and few clients, warm-up takes a minute, during which each write costs twice as
  // much.
  '--invocation-count-for-maglev=150',
  '--minimum-invocations-after-ic-update=100',
  '--invocation-count-for-turbofan=800',
];

/**
 * Heap growth between two full collections. Our heap is small and V8 counts all message buffers
 * towards it, so by default V8 collects every second under load and pauses for 10 ms each time.
 */
const GROWTH_PERCENT = 200;
/** The growth once garbage of `GROWTH_PERCENT` could exceed the container's memory limit. */
const GROWTH_PERCENT_NEAR_LIMIT = 20;
const NEAR_LIMIT_SHARE = 0.25;
const CHECK_INTERVAL_MS = 1_000;

/** Tunes V8 for long-running servers. Call it first at startup. */
export function tuneEngine(): void {
  for (const flag of FLAGS) setFlagsFromString(flag);
  const limitBytes = process.constrainedMemory() || Infinity;
  let current: number | undefined;
  const adaptGrowth = (): void => {
    const isNearLimit = process.memoryUsage.rss() > NEAR_LIMIT_SHARE * limitBytes;
    const percent = isNearLimit ? GROWTH_PERCENT_NEAR_LIMIT : GROWTH_PERCENT;
    if (percent !== current) setFlagsFromString(`--heap-growing-percent=${percent}`);
    current = percent;
  };
  adaptGrowth();
  setInterval(adaptGrowth, CHECK_INTERVAL_MS).unref();
}
