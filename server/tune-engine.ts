import { setFlagsFromString } from 'node:v8';

const FLAGS = [
  // Number of calls after which V8 optimizes a function (the defaults are 400, 500 and 3000). With
  // the defaults and few clients, warm-up takes a minute, during which each write costs twice as
  // much.
  '--invocation-count-for-maglev=150',
  '--minimum-invocations-after-ic-update=100',
  '--invocation-count-for-turbofan=800',
  // Heap growth between two full collections. Our heap is small and V8 counts all message buffers
  // towards it, so by default V8 collects every second under load and pauses for 10 ms each time.
  '--heap-growing-percent=200',
];

/** Tunes V8 for long-running servers. Call it first at startup. */
export function tuneEngine(): void {
  for (const flag of FLAGS) setFlagsFromString(flag);
}
