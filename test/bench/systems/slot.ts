import { cpuTimeUs, memoryOf } from './process-usage.ts';
import type { LoadOutcome, LoadPlan, SlotLength } from './target.ts';
import type { AtomicraftTarget } from './targets.ts';

/** Result of one timed load. */
export type Slot = Pick<LoadOutcome, 'p50Us' | 'p99Us' | 'failures'> & {
  readonly opsPerSecond: number;
  /** For each operation, in the client and all servers. */
  readonly cpuUs: number;
  readonly entriesPerSync: number;
  /** Memory of the leader in MiB at the end, without mapped files. */
  readonly leaderMemory: number;
};

/** Warms up a group, then measures it under load. The failures include those of the warm-up. */
export async function measureSlot(
  { servers, load }: AtomicraftTarget,
  plan: Omit<LoadPlan, 'durationMs'>,
  { warmUpMs, durationMs }: SlotLength,
): Promise<Slot> {
  const warmUps = warmUpMs > 0 ? [await load({ ...plan, durationMs: warmUpMs })] : [];
  const { leader, followers } = await servers.pids();
  const pids = [leader, ...followers];
  const serverCpuUs = (): number => pids.reduce((sum, pid) => sum + cpuTimeUs(pid), 0);
  const from = await servers.progress();
  const beforeUs = serverCpuUs();
  const outcome = await load({ ...plan, durationMs });
  const usedUs = serverCpuUs() - beforeUs;
  const to = await servers.progress();
  const syncs = (to.syncs - from.syncs) / pids.length;
  const { operations, seconds, p50Us, p99Us, processCpuUs } = outcome;
  return {
    p50Us,
    p99Us,
    failures: failuresOf([...warmUps, outcome]),
    opsPerSecond: Math.round(operations / seconds),
    cpuUs: (processCpuUs + usedUs) / Math.max(1, operations),
    entriesPerSync: (to.committedIndex - from.committedIndex) / Math.max(1, syncs),
    leaderMemory: memoryOf(leader).anonymous,
  };
}

export function failuresOf(slots: readonly Pick<Slot, 'failures'>[]): number {
  return slots.reduce((sum, { failures }) => sum + failures, 0);
}
