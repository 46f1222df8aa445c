import { Latencies } from '../../../server/cli/load/latencies.ts';
import type { LoadOutcome } from './target.ts';

/** Client-side results of a load in which every call increments a counter. */
export type CountingOutcome = Pick<
  LoadOutcome,
  'operations' | 'seconds' | 'p50Us' | 'p99Us' | 'failures'
> & {
  /** The increase of the counters minus what the successful calls have added. It must be 0. */
  readonly discrepancy: number;
};

export type CountingLoad = {
  /** Makes one call for the caller with this number. */
  readonly increment: (caller: number) => Promise<unknown>;
  /** Reads the sum of the counters. */
  readonly total: () => Promise<bigint>;
};

/** Runs `inFlight` callers with one call in flight each, and checks the total afterwards. */
export async function runClosedLoop(
  { increment, total }: CountingLoad,
  { inFlight, durationMs }: { readonly inFlight: number; readonly durationMs: number },
): Promise<CountingOutcome> {
  const before = await total();
  const latencies = new Latencies();
  const end = performance.now() + durationMs;
  let succeeded = 0;
  let failures = 0;
  const runCaller = async (caller: number): Promise<void> => {
    for (let start = performance.now(); start < end;) {
      try {
        await increment(caller);
      } catch {
        failures++;
        start = performance.now();
        continue;
      }
      succeeded++;
      const now = performance.now();
      if (now >= end) break;
      latencies.record(now - start);
      start = now;
    }
  };
  await Promise.all(Array.from({ length: inFlight }, (_, at) => runCaller(at)));
  const { count, p50Us, p99Us } = latencies.summary();
  return {
    operations: count,
    seconds: durationMs / 1_000,
    p50Us,
    p99Us,
    failures,
    discrepancy: Number((await total()) - before) - succeeded,
  };
}
