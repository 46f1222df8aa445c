import { getHeapStatistics } from 'node:v8';
import { memoryPlan } from '../../common/model/memory-plan.ts';

/** Above this memory limit, V8 collects unreachable buffers often enough by itself. */
const SMALL_CONTAINER_BYTES_MAX = 2 ** 31;
const BUFFER_CHECK_INTERVAL_MS = 25;

/** In a small container, collects garbage whenever buffers have grown by a share of its memory. */
export function limitBufferGarbage(): void {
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

/** Runs a full garbage collection, if V8 was started with the flags of engine-flags.ts. */
export function collectGarbage(): void {
  globalThis.gc?.();
}
