import type { LoadKind } from '../../../server/cli/load/load.ts';
import { cpuTimeUs, memoryOf } from './process-usage.ts';
import type { ServerPids, System, Target } from './target.ts';

/** The workload of a slot, which is one timed measurement. */
export type SlotKind = {
  readonly system: System;
  readonly operation: LoadKind;
  readonly inFlight: number;
};

/** Result of one slot. CPU times are in microseconds per operation. */
export type Slot = SlotKind & {
  readonly opsPerSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
  readonly failures: number;
  /** Whether the term changed. If so, `leaderCpuUs` refers to the old leader. */
  readonly elected: boolean;
  readonly clientCpuUs: number;
  readonly leaderCpuUs: number;
  /** Total of all followers. */
  readonly followersCpuUs: number;
  /** Log syncs per second and server. */
  readonly syncsPerSecond: number;
  readonly entriesPerSync: number;
  /** Memory of the leader in MiB at the end, without mapped files. */
  readonly leaderMemory: number;
};

export type SlotLength = { readonly warmUpMs: number; readonly durationMs: number };

/** Warms up a group, then measures it under load, including the servers' CPU time and syncs. */
export async function measureSlot(
  { system, servers, load }: Target,
  { operation, inFlight }: Pick<SlotKind, 'operation' | 'inFlight'>,
  { warmUpMs, durationMs }: SlotLength,
): Promise<Slot> {
  if (warmUpMs > 0) await load({ operation, inFlight, durationMs: warmUpMs });
  const pids = await servers.pids();
  const from = await servers.progress();
  const before = serverCpuUs(pids);
  const outcome = await load({ operation, inFlight, durationMs });
  const after = serverCpuUs(pids);
  const to = await servers.progress();
  const syncs = (to.syncs - from.syncs) / (1 + pids.followers.length);
  const { operations, seconds, p50Us, p99Us, p999Us, failures, processCpuUs } = outcome;
  const perOperation = (us: number): number => us / Math.max(1, operations);
  return {
    system,
    operation,
    inFlight,
    p50Us,
    p99Us,
    p999Us,
    failures,
    elected: to.term !== from.term,
    opsPerSecond: Math.round(operations / seconds),
    clientCpuUs: perOperation(processCpuUs),
    leaderCpuUs: perOperation(after.leader - before.leader),
    followersCpuUs: perOperation(after.followers - before.followers),
    syncsPerSecond: Math.round(syncs / seconds),
    entriesPerSync: (to.committedIndex - from.committedIndex) / Math.max(1, syncs),
    leaderMemory: memoryOf(pids.leader).anonymous,
  };
}

/** Returns the CPU microseconds per operation, summed over all processes. */
export function cpuUsOf({ clientCpuUs, leaderCpuUs, followersCpuUs }: Slot): number {
  return clientCpuUs + leaderCpuUs + followersCpuUs;
}

export function failuresOf(slots: readonly Pick<Slot, 'failures'>[]): number {
  return slots.reduce((sum, { failures }) => sum + failures, 0);
}

function serverCpuUs({ leader, followers }: ServerPids): { leader: number; followers: number } {
  return {
    leader: cpuTimeUs(leader),
    followers: followers.reduce((sum, pid) => sum + cpuTimeUs(pid), 0),
  };
}
