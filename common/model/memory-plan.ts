// The bounds on a server's memory. `npm run generate` adds them up in docs/reference/generated/memory.md.
import { baseBudgetMib, derivedBudgetMib } from './memory-budget.ts';

const MIB = 1 << 20;

/** The messages that wait to be sent to one member. */
export const SEND_QUEUE_BYTES = 16 * MIB;

/** The bounds that do not depend on the memory limit. */
export const FIXED_BYTES = {
  /** Node.js and the program. This size is measured, not enforced. */
  runtime: 56 * MIB,
  /** For all keyspaces without a limit: 43 full windows. It is part of the data format. */
  clientSessions: 12 * MIB,
  /**
   * Eight full windows, for seven members and one process that has just been replaced, besides
   * hundreds of small sessions. It is part of the data format.
   */
  memberSessions: 19 * MIB,
  /** 12 MiB for the heap and 4 for the C stack. It is compiled into lua.wasm. */
  lua: 16 * MIB,
  recentOutputs: 8 * MIB,
  recentUnlocks: 4 * MIB,
  /** The samples of all watchers of calls. */
  watchedCalls: 4 * MIB,
  /** The default for a leader's entries that are not applied yet. */
  pendingEntries: 64 * MIB,
  /** In a group of three members. */
  sendQueues: 2 * SEND_QUEUE_BYTES,
} as const;

/** It leaves each of 128 keyspaces room for the largest script. */
export const SCRIPT_SOURCES_BYTES_MAX = 32 * MIB;
/** The default capacity for request IDs, as a share of a memory budget. */
export const REQUEST_IDS_SHARE = 1 / 4;
/** The smallest reserve of a keyspace. It is part of the data format. */
export const RESERVE_BYTES_MIN = 32 << 10;

/**
 * Returns the default bound of each part of a server's memory, in bytes. The parts are rarely all full,
 * so their sum may exceed the limit.
 *
 * @param memoryLimitBytes - 0 for none, as `process.constrainedMemory` reports it.
 * @param groups - the number of groups. The bounds on the replicated state apply to each of them.
 */
export function memoryPlan(memoryLimitBytes: number, groups = 1) {
  const limit = memoryLimitBytes || Infinity;
  const keys = derivedBudgetMib({ memoryBytes: limit, groups }) * MIB;
  const requestIds = baseBudgetMib({ memoryBytes: limit, groups }) * MIB * REQUEST_IDS_SHARE;
  const requestReserve = reserveOf(requestIds);
  const settlements = reserveOf(keys);
  const sessions = FIXED_BYTES.clientSessions + FIXED_BYTES.memberSessions;
  // The minimum holds the largest client message and its response. The share is small because, with
  // garbage, held bytes take about three times their size of resident memory.
  const callers = clamp(limit / 16, 16 * MIB, 64 * MIB);
  return {
    ...FIXED_BYTES,
    keys,
    requestIds,
    requestReserve,
    settlements,
    undoLogs: undoLogBytes(keys + requestIds + requestReserve + settlements + sessions),
    callers,
    // The minimum holds the largest messages of an old and a new leader, and the others' traffic.
    peers: Math.max(callers, 48 * MIB),
    // A share of what a busy runtime leaves.
    connections: Math.max((limit - 128 * MIB) / 4, 16 * MIB),
    // The minimum of each cache is as much as one keyspace may use.
    scriptSources: clamp(limit / 128, 4 * MIB, SCRIPT_SOURCES_BYTES_MAX),
    compiledScripts: clamp(limit / 128, 4 * MIB, 16 * MIB),
    // Frequent collections slow the server down, so only the smallest containers get less than
    // 16 MiB. V8 collects by itself at about the maximum.
    bufferGarbage: clamp(limit / 32, Math.min(16 * MIB, limit / 16), 64 * MIB),
  } as const;
}

/** Returns the reserve that a keyspace has beside a capacity. This rule is part of the data format. */
export function reserveOf(capacityBytes: number): number {
  return Math.max(RESERVE_BYTES_MIN, Math.floor(capacityBytes / 8));
}

/** A larger state takes longer to save, so the same rate of writes needs larger undo logs. */
export function undoLogBytes(stateBytes: number): number {
  return Math.max(8 * MIB, stateBytes / 32);
}

function clamp(bytes: number, min: number, max: number): number {
  return Math.floor(Math.min(Math.max(bytes, min), max));
}
