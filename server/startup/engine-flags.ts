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
  // For garbage.ts.
  '--expose-gc',
];

/** The size of each half of the young generation. V8 would let them grow to 64 MiB. */
const SEMI_SPACE_MIB = 4;
/** From this memory limit on, the halves are twice as large, so that more open calls die young. */
const ROOMY_CONTAINER_BYTES_MIN = 512 * (1 << 20);

/** Heap growth between two full collections. Under a memory limit, more garbage could exceed it. */
const GROWTH_PERCENT = { limited: 20, unlimited: 50 } as const;

/**
 * Returns the flags with which a server's V8 starts.
 *
 * @param memoryLimitBytes - as `process.constrainedMemory` reports it: 0 or about 2^64 for none.
 */
export function engineFlags(memoryLimitBytes: number): readonly string[] {
  const limitBytes = memoryLimitBytes || Infinity;
  const semiSpaceMib = (limitBytes >= ROOMY_CONTAINER_BYTES_MIN ? 2 : 1) * SEMI_SPACE_MIB;
  const growthPercent = GROWTH_PERCENT[Number.isSafeInteger(limitBytes) ? 'limited' : 'unlimited'];
  return [
    ...FLAGS,
    `--max-semi-space-size=${semiSpaceMib}`,
    `--heap-growing-percent=${growthPercent}`,
  ];
}
