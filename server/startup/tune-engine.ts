import { PerformanceObserver } from 'node:perf_hooks';
import process from 'node:process';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { memoryPlan } from '../../common/model/memory-plan.ts';

const FLAGS = [
  // Number of calls after which V8 optimizes a function (the defaults are 400, 500 and 3000). With
  // the defaults and few clients, warm-up takes a minute, during which each write costs twice as
  // much.
  '--invocation-count-for-maglev=150',
  '--minimum-invocations-after-ic-update=100',
  '--invocation-count-for-turbofan=800',
  // The compiler threads free finished jobs only when no other job waits. When a load begins, those
  // jobs would hold up to 30 MiB.
  '--no-maglev-destroy-on-background',
  // Few objects survive, so helper threads only add to the cost of a young collection.
  '--no-parallel-scavenge',
  // V8 would take the calls in flight for long-lived, and allocate parts of every later call in the
  // old generation, from where they keep the rest alive.
  '--no-allocation-site-pretenuring',
];

/** Heap growth between two full collections. */
const GROWTH_PERCENT = 50;
/** The growth once garbage of `GROWTH_PERCENT` could exceed the container's memory limit. */
const GROWTH_PERCENT_NEAR_LIMIT = 20;
const NEAR_LIMIT_SHARE = 0.25;
const CHECK_INTERVAL_MS = 1_000;

/**
 * The young generation stops doubling once each of its two halves is larger than this. V8 would let
 * them grow to 64 MiB.
 */
const SEMI_SPACE_GROWTH_BYTES_MAX = 3 * (1 << 20);
/** With this memory limit, the halves may be twice as large, so that more open calls die young. */
const ROOMY_CONTAINER_BYTES_MIN = 512 * (1 << 20);

/** Above this memory limit, V8 collects unreachable buffers often enough by itself. */
const SMALL_CONTAINER_BYTES_MAX = 2 ** 31;
const BUFFER_CHECK_INTERVAL_MS = 25;

/** Tunes V8 for long-running servers. Call it first at startup. */
export function tuneEngine(): void {
  for (const flag of FLAGS) setFlagsFromString(flag);
  // The first time that a typed array gets another prototype, V8 discards the optimized code that uses
  // any typed array. Node.js would do that under load, for the response to the first keepalive ping.
  Object.setPrototypeOf(new Uint8Array(), Buffer.prototype as object);
  const isRoomy = (process.constrainedMemory() || Infinity) >= ROOMY_CONTAINER_BYTES_MIN;
  limitYoungGeneration((isRoomy ? 2 : 1) * SEMI_SPACE_GROWTH_BYTES_MAX);
  limitOldGeneration();
  limitBufferGarbage();
}

/**
 * V8 reads --max-semi-space-size only before any JavaScript runs, but the growth factor whenever it
 * needs it. It also shrinks the space when idle, so the factor must follow the size.
 */
export function limitYoungGeneration(growthBytesMax = SEMI_SPACE_GROWTH_BYTES_MAX): void {
  const nodeOptions = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ');
  if (/semi[-_]space/.test(nodeOptions)) return;
  const setFactor = flagSetter('--semi-space-growth-factor');
  const adapt = (): void => {
    setFactor(semiSpaceBytes() > growthBytesMax ? 1 : 2);
  };
  adapt();
  new PerformanceObserver(adapt).observe({ type: 'gc' });
}

function semiSpaceBytes(): number {
  const space = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
  return space === undefined ? 0 : space.space_used_size + space.space_available_size;
}

function limitOldGeneration(): void {
  const limitBytes = process.constrainedMemory() || Infinity;
  const setGrowth = flagSetter('--heap-growing-percent');
  const adapt = (): void => {
    const isNearLimit = process.memoryUsage.rss() > NEAR_LIMIT_SHARE * limitBytes;
    setGrowth(isNearLimit ? GROWTH_PERCENT_NEAR_LIMIT : GROWTH_PERCENT);
  };
  adapt();
  setInterval(adapt, CHECK_INTERVAL_MS).unref();
}

/** In a small container, collects garbage whenever buffers have grown by a share of its memory. */
function limitBufferGarbage(): void {
  const limitBytes = process.constrainedMemory() || Infinity;
  if (limitBytes > SMALL_CONTAINER_BYTES_MAX) return;
  const growthBytesMax = memoryPlan(limitBytes).bufferGarbage;
  let lowestBytes = Infinity;
  setInterval(() => {
    const bytes = getHeapStatistics().external_memory;
    lowestBytes = Math.min(lowestBytes, bytes);
    if (bytes - lowestBytes < growthBytesMax) return;
    collectGarbage();
    lowestBytes = Infinity;
  }, BUFFER_CHECK_INTERVAL_MS).unref();
}

let exposedCollector: unknown;

/** Runs a full garbage collection. */
export function collectGarbage(): void {
  if (exposedCollector === undefined) {
    setFlagsFromString('--expose-gc');
    exposedCollector = runInNewContext('gc');
  }
  if (typeof exposedCollector === 'function') Reflect.apply(exposedCollector, undefined, []);
}

/** Returns a function that sets a V8 flag if the value differs from the previous one. */
function flagSetter(flag: string): (value: number) => void {
  let current: number | undefined;
  return (value) => {
    if (value !== current) setFlagsFromString(`${flag}=${value}`);
    current = value;
  };
}
