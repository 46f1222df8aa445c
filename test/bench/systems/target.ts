import type { LoadKind } from '../../../server/cli/load/load.ts';

/**
 * The system under test. `atomicraft-unary` is our servers with a standard gRPC client and one call
 * per operation.
 */
export type System = 'atomicraft' | 'atomicraft-unary' | 'etcd';

/** A closed loop of `inFlight` callers, each with its own counter and one call in flight. */
export type LoadPlan = {
  readonly operation: LoadKind;
  readonly inFlight: number;
  readonly durationMs: number;
  /** Timeout of one attempt of a Go client, after which it retries. Default: 10 s. */
  readonly tryMs?: number;
};

/** Client-side results of a load. */
export type LoadOutcome = {
  readonly operations: number;
  readonly seconds: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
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
  progress(): Promise<Progress>;
  /**
   * Stops the leader. Resolves with a function that restarts it and waits until the group is
   * healthy.
   */
  stopLeader(signal: 'SIGKILL' | 'SIGTERM'): Promise<() => Promise<void>>;
  killAll(): Promise<void>;
  /** Restarts all servers without waiting for them. */
  startAll(): void;
  /** Resolves when every server is healthy and has caught up. */
  healthy(): Promise<void>;
};

/** A group and the client used to measure it. */
export type Target = {
  readonly system: System;
  readonly operations: readonly LoadKind[];
  readonly servers: Servers;
  readonly load: (plan: LoadPlan) => Promise<LoadOutcome>;
};

/** A target that also supports the memory and restart measurements. */
export type FillableTarget = Target & {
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
