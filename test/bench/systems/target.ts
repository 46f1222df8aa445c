import type { LoadKind } from '../../../server/cli/load/load.ts';

export type System = 'atomicraft' | 'etcd';

/** A slot is one timed load, after a warm-up. */
export type SlotLength = { readonly warmUpMs: number; readonly durationMs: number };

/** A closed loop of `inFlight` callers, each with its own counter and one call in flight. */
export type LoadPlan = {
  readonly operation: LoadKind;
  readonly inFlight: number;
  readonly durationMs: number;
};

/** Client-side results of a load. */
export type LoadOutcome = {
  readonly operations: number;
  readonly seconds: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly failures: number;
  /** CPU time of the client process during the load. */
  readonly processCpuUs: number;
  /** Longest time that a caller waited for a successful response. */
  readonly longestGapMs: number;
};

/** Process ids of a group. */
export type ServerPids = { readonly leader: number; readonly followers: readonly number[] };

/** Replication progress of a group. */
export type Progress = {
  /** Total log syncs of all servers since they started. */
  readonly syncs: number;
  readonly committedIndex: number;
  readonly term: number;
};

/** Real servers of one system, on this machine and its disk. */
export type Servers = {
  /** Resolves when there is a leader. */
  pids(): Promise<ServerPids>;
  killAll(): Promise<void>;
  /** Restarts all servers without waiting for them. */
  startAll(): void;
  /** Resolves when every server is healthy and has caught up. */
  healthy(): Promise<void>;
};

/** A group and the client used to measure it. */
export type Target = {
  readonly system: System;
  readonly servers: Servers;
  /** Writes the counters 0 to `counters` - 1 once each. */
  readonly fill: (counters: number) => Promise<void>;
  /** Resolves when a new client has completed a linearizable read. */
  readonly firstRead: () => Promise<void>;
};

/** Number of concurrent callers that fill a group. */
export const FILL_IN_FLIGHT = 256;
/** Number of concurrent callers for fills whose concurrency does not affect a comparison. */
export const QUICK_FILL_IN_FLIGHT = 2_048;
/** Interval at which new Go clients try to read while a group restarts. */
export const FIRST_READ_TRY_MS = 100;
/** Time after which an unavailable group is considered hung. */
export const HANG_GUARD_MS = 60_000;
