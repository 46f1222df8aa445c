import { Latencies } from '../../../server/cli/load/latencies.ts';
import type { SlotLength } from './target.ts';

/** Client-side results of a load in which every call increments a counter. */
export type CountingOutcome = {
  readonly operations: number;
  readonly seconds: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly failures: number;
  /** The increase of the counters minus what the successful calls have added. It must be 0. */
  readonly discrepancy: number;
};

/** The calls of the warm-up are verified, but not timed. */
export type CountingPlan = SlotLength & { readonly inFlight: number };

export type CountingLoad = {
  /** Makes one call for the caller with this number. */
  readonly increment: (caller: number) => Promise<unknown>;
  /** Reads the sum of the counters. */
  readonly total: () => Promise<bigint>;
};

/** Runs `inFlight` callers with one call in flight each, and checks the total afterwards. */
export async function runClosedLoop(
  { increment, total }: CountingLoad,
  { inFlight, warmUpMs, durationMs }: CountingPlan,
): Promise<CountingOutcome> {
  const before = await total();
  const latencies = new Latencies();
  const timedFrom = performance.now() + warmUpMs;
  const end = timedFrom + durationMs;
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
      if (now >= timedFrom) latencies.record(now - start);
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

/** Adds the failed calls and a wrong total of an unreported load to the outcome of the next one. */
export function withFaultsOf<Outcome extends CountingOutcome>(
  earlier: CountingOutcome,
  outcome: Outcome,
): Outcome {
  return {
    ...outcome,
    failures: earlier.failures + outcome.failures,
    discrepancy: outcome.discrepancy === 0 ? earlier.discrepancy : outcome.discrepancy,
  };
}
