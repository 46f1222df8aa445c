import type { ApplyIterator } from '../../raft/index.ts';
import { firstIdAt, type Section } from './command.ts';
import type { CounterMap } from './counter-map.ts';
import { INT64_BYTES, readWord } from './int64.ts';
import { hashOfId } from './state-hash.ts';

// A large map does not fit in the CPU cache, so consecutive lookups would each wait for memory.
// Touching many slots in a tight loop first lets the CPU fetch them in parallel.

/** Number of counters prefetched at a time. */
export const PREFETCH_COUNTERS = 32;

const hashes = new Int32Array(PREFETCH_COUNTERS);

/** Prefetches the first counter of each upcoming entry. Safe for malformed entries. */
export function prefetchEntries(iterator: ApplyIterator, counters: CounterMap): void {
  for (let ahead = PREFETCH_COUNTERS; ahead > 0; ahead--) {
    const data = iterator.peek(ahead);
    if (data === undefined) return;
    const at = firstIdAt(data);
    if (at === undefined) return;
    hashes[ahead - 1] = hashAt(data, at);
  }
  counters.touch(hashes, PREFETCH_COUNTERS);
}

/** Prefetches the counters of a section's operations, starting at `first`. */
export function prefetchOperations(section: Section, first: number, counters: CounterMap): void {
  const count = Math.min(PREFETCH_COUNTERS, section.count - first);
  if (count < 2) return;
  for (let ahead = 0; ahead < count; ahead++) {
    hashes[ahead] = hashAt(section.data, section.idsAt + (first + ahead) * INT64_BYTES);
  }
  counters.touch(hashes, count);
}

function hashAt(data: Uint8Array, at: number): number {
  return hashOfId(readWord(data, at), readWord(data, at + 4)) | 0;
}
