/** The size of every system's group. */
export const SERVERS = 3;

/** A slot is one timed load, after a warm-up. */
export type SlotLength = { readonly warmUpMs: number; readonly durationMs: number };

/** Process ids of a group. */
export type ServerPids = { readonly leader: number; readonly followers: readonly number[] };

/** Real servers of one system, on this machine and its disk. */
export type Servers = {
  /** Resolves when there is a leader. */
  pids(): Promise<ServerPids>;
  /** Resolves when every server is healthy and has caught up. */
  healthy(): Promise<void>;
};

/** Time after which an unavailable group is considered hung. */
export const HANG_GUARD_MS = 60_000;
