// The servers derive their memory budget in this way, and the operator predicts it.

const MIB = 1 << 20;

/**
 * Memory for the runtime, the log cache and in-flight requests. With 1,000 concurrent calls, a leader
 * used about 75 MiB besides its keys.
 */
const RESERVE_BYTES = 80 * MIB;
/**
 * Memory per byte of budget. The request table adds a quarter, a member holds up to two copies of
 * the state while it saves or installs a snapshot, and freed memory waits for garbage collection.
 */
const MEMORY_PER_BUDGET_BYTE = 4;
/** The smallest budget that a server can have. Counters below it fit at every member. */
export const BUDGET_MIB_MIN = 1;

/** Returns the memory limit in MiB with which each of `groups` can load and save such a state. */
export function memoryNeededMib(stateBytes: number, groups: number): number {
  return Math.ceil((RESERVE_BYTES + 2 * stateBytes * groups) / MIB);
}

/** Returns the default memory budget in MiB of each of the `groups` of a server. */
export function derivedBudgetMib(server: {
  readonly memoryBytes: number;
  readonly groups: number;
}): number {
  const shareBytes = (server.memoryBytes - RESERVE_BYTES) / server.groups;
  return Math.max(BUDGET_MIB_MIN, Math.floor(shareBytes / MEMORY_PER_BUDGET_BYTE / MIB));
}
