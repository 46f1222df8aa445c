// The workloads of the comparison. No window of a limiter ends during a slot, so that the total can
// be checked; a tenth of the keys are deleted before it instead. Taking and releasing a lock count
// as one operation. Each add of a Batch counts as one and has its own key, and etcd gets a
// transaction of as many unconditional puts.
import type { CountingOutcome } from '../systems/closed-loop.ts';

/** The parts of the comparison. Each starts its own servers, and no ratio spans two parts. */
export const PARTS = ['resp', 'scripts', 'grpc', 'local', 'failover'] as const;
export type Part = (typeof PARTS)[number];

export const LOADS_OF_PART: Readonly<Record<Part, string>> = {
  resp: 'Redis loads without scripts',
  scripts: 'scripts and CL.THROTTLE',
  grpc: 'gRPC loads',
  local: 'allowances and block allocators',
  failover: 'failovers',
};

/** The programs that are compared. `baseline` is an earlier commit of ours. */
export const SYSTEM_NAMES = {
  own: 'Atomicraft',
  baseline: 'Baseline',
  valkey: 'Valkey',
  etcd: 'etcd',
};
export type SystemId = keyof typeof SYSTEM_NAMES;

/** The systems, and the ways in which Valkey runs a write. */
export const SETUP_NAMES = {
  ...SYSTEM_NAMES,
  pipelined: 'Synced Valkey, WAITAOF pipelined',
  apart: 'Synced Valkey, WAITAOF apart',
  asynchronous: 'Asynchronous Valkey',
};
export type Setup = keyof typeof SETUP_NAMES;

/** The two forms of synced Valkey. The faster one counts. */
export const SYNCED = ['pipelined', 'apart'] as const;

/** The names that `--only` takes, in the order of the tables. */
export const WORKLOAD_NAMES = [
  'transaction',
  'incr',
  'rejected',
  'pipeline',
  'get',
  'many',
  'single',
  'paced',
  'script',
  'hot-script',
  'throttle',
  'lock',
  'client',
  'stock',
  'stock-get',
  'batch-16',
  'batch-128',
  'add',
  'allowance',
  'allocator',
  'killed',
  'stopped',
  'frozen',
] as const;
export type Workload = (typeof WORKLOAD_NAMES)[number];

/** Unless a title says otherwise, 64 connections call all members. */
export const WORKLOADS: Readonly<Record<Workload, { part: Part; title: string }>> = {
  transaction: { part: 'resp', title: 'MULTI, INCR, PEXPIRE NX, EXEC on 100,000 keys' },
  incr: { part: 'resp', title: 'INCR' },
  rejected: { part: 'resp', title: 'Rejected INCREX' },
  pipeline: { part: 'resp', title: 'INCR in pipelines of 16' },
  get: { part: 'resp', title: 'GET' },
  many: { part: 'resp', title: 'INCR over 1,000 connections' },
  single: { part: 'resp', title: 'INCR over one connection' },
  paced: { part: 'resp', title: 'INCR at 200 requests a second' },
  script: { part: 'scripts', title: 'Fixed-window script on 100,000 keys' },
  'hot-script': { part: 'scripts', title: 'Script on one key' },
  throttle: { part: 'scripts', title: 'CL.THROTTLE on 100,000 keys' },
  lock: { part: 'scripts', title: 'Taking and releasing a lock' },
  client: { part: 'grpc', title: "CAS by 64 callers of the system's own client" },
  stock: { part: 'grpc', title: 'Stock Go gRPC client (Add; CAS for etcd)' },
  'stock-get': { part: 'grpc', title: 'Stock Go gRPC client (Get)' },
  'batch-16': { part: 'grpc', title: 'Stock Go gRPC client (Batch of 16 adds; puts for etcd)' },
  'batch-128': { part: 'grpc', title: 'Stock Go gRPC client (Batch of 128 adds; puts for etcd)' },
  add: { part: 'local', title: 'Bounded add by 64 callers of our client' },
  allowance: { part: 'local', title: 'Allowance, decided in the client' },
  allocator: { part: 'local', title: 'Default block allocator, in the client' },
  killed: { part: 'failover', title: 'The leader is killed (SIGKILL)' },
  stopped: { part: 'failover', title: 'The leader is stopped (SIGTERM)' },
  frozen: { part: 'failover', title: 'The leader is frozen (SIGSTOP)' },
};

/** Returns the named workloads and those of the named parts. */
export function workloadsOf(names: readonly (Part | Workload)[]): readonly Workload[] {
  return WORKLOAD_NAMES.filter((one) => names.includes(one) || names.includes(WORKLOADS[one].part));
}

/** Identifies a row of the results. */
export type Row = { readonly workload: Workload; readonly setup: Setup };

export type SlotOutcome = CountingOutcome & {
  /** The longest time without a reply. Only the failover workloads use it. */
  readonly longestGapMs?: number;
  /** The CPU time of each server, the leader's first. Only the loads of Go clients have it. */
  readonly serverCpuUs?: readonly number[];
  /** The operations that went through the log meanwhile. Only `rejected` has it. */
  readonly logged?: number;
};

/** One timed measurement of a row. */
export type CountingSlot = Row &
  SlotOutcome & {
    /** Numbers the sets of fresh processes, from 1. */
    readonly start: number;
    /** From 1 in each start, or 0 for its warm-up. */
    readonly round: number;
  };

/** The highest memory use of any server of a system, in MiB, over all loads of a part. */
export type PeakMemory = {
  readonly start: number;
  readonly part: Part;
  readonly system: SystemId;
  readonly resident: number;
  /** Sampled, so it can miss a short peak. */
  readonly anonymous: number;
};

export type Measurements = {
  readonly slots: readonly CountingSlot[];
  /** Verified like the slots, but part of no figure. */
  readonly warmUps: readonly CountingSlot[];
  readonly memory: readonly PeakMemory[];
};

export function joinMeasurements(all: readonly Measurements[]): Measurements {
  return {
    slots: all.flatMap(({ slots }) => slots),
    warmUps: all.flatMap(({ warmUps }) => warmUps),
    memory: all.flatMap(({ memory }) => memory),
  };
}
