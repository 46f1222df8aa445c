import type { LoadKind } from '../../../client/testing/load.ts';

/** What is measured: `unary` is our servers under a stock gRPC client, one call an operation. */
export type System = 'atomicraft' | 'atomicraft-unary' | 'etcd';

/** A closed loop: `inFlight` callers, each with a counter of its own and one call under way. */
export type LoadPlan = {
  readonly operation: LoadKind;
  readonly inFlight: number;
  readonly durationMs: number;
  /** After so long a Go client gives a call up, and makes another one; default: after 10 s. */
  readonly tryMs?: number;
};

/** What the client has measured. */
export type LoadOutcome = {
  readonly operations: number;
  readonly seconds: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
  readonly failures: number;
  /** All CPU time of its process meanwhile. */
  readonly processCpuUs: number;
  /** The longest time in which a caller had no answer. */
  readonly longestGapMs: number;
};

/** Process ids of a group. */
export type ServerPids = { readonly leader: number; readonly followers: readonly number[] };

/** How far a group has come. */
export type Progress = {
  /** How often the servers have synced their logs since they were started, in all. */
  readonly syncs: number;
  readonly committedIndex: number;
  readonly term: number;
};

/** Real servers of one system, on this machine and its disk. */
export type Servers = {
  /** Resolves when there is a leader. */
  pids(): Promise<ServerPids>;
  progress(): Promise<Progress>;
  /** Ends the leader; resolves with what starts it again and waits until it takes part. */
  stopLeader(signal: 'SIGKILL' | 'SIGTERM'): Promise<() => Promise<void>>;
  killAll(): Promise<void>;
  /** Starts all that were killed, and does not wait for them. */
  startAll(): void;
  /** Resolves when every server takes part and has applied all that there is. */
  healthy(): Promise<void>;
};

/** A group and the client that it is measured by. */
export type Target = {
  readonly system: System;
  readonly operations: readonly LoadKind[];
  readonly servers: Servers;
  readonly load: (plan: LoadPlan) => Promise<LoadOutcome>;
};

/** One that can be filled, and looked for when it comes back. */
export type FillableTarget = Target & {
  /** Writes the counters 0 to `counters` - 1 once each. */
  readonly fill: (counters: number) => Promise<void>;
  /** Resolves when a client that has just been made has got the answer to a linearizable read. */
  readonly firstRead: () => Promise<void>;
};

/** Callers that fill a group. */
export const FILL_IN_FLIGHT = 256;
/** The same where nothing is compared that depends on it. */
export const QUICK_FILL_IN_FLIGHT = 2_048;
/** While a group is coming back, another Go client begins to look for it after so long. */
export const FIRST_READ_TRY_MS = 100;
/** A group that does not serve for so long never will. */
export const HANG_GUARD_MS = 60_000;
