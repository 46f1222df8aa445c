import type { CountingOutcome } from '../systems/closed-loop.ts';

/** The parts of the comparison. Each runs two systems, and no ratio spans two parts. */
export const PARTS = ['resp', 'scripts', 'grpc'] as const;
export type Part = (typeof PARTS)[number];

export const SYSTEM_NAMES = {
  own: 'Atomicraft',
  valkey: 'Valkey',
  etcd: 'etcd',
};
export type SystemId = keyof typeof SYSTEM_NAMES;

/** Descriptions of the workloads, for the tables and the plot. */
export const WORKLOADS = {
  leader: '64 connections at the leader',
  spread: '64 connections over all members',
  pipelined: '64 connections, WAITAOF pipelined',
  apart: '64 connections, WAITAOF apart',
  unreplicated: '64 connections, no WAITAOF',
  asynchronous: '64 connections, asynchronous',
  many: '1,000 connections at the leader',
  manyPipelined: '1,000 connections, WAITAOF pipelined',
  manyApart: '1,000 connections, WAITAOF apart',
  single: '1 connection at the leader',
  singleApart: '1 connection, WAITAOF apart',
  singleAsynchronous: '1 connection, asynchronous',
  script: 'script, 100,000 keys, at the leader',
  scriptSpread: 'script, 100,000 keys, over all members',
  scriptHot: 'script, one key, over all members',
  throttle: 'CL.THROTTLE, 100,000 keys, at the leader',
  scriptPipelined: 'script, 100,000 keys, WAITAOF pipelined',
  scriptApart: 'script, 100,000 keys, WAITAOF apart',
  stock: 'stock Go client, Add, 64 connections',
  etcdConnections: 'CAS, 64 connections',
  client: 'our client, CAS, 64 callers',
  clientShared: 'our client, add to one key, 64 callers',
  etcdClient: 'one client, CAS, 64 callers',
  clientSingle: 'our client, CAS, 1 caller',
  etcdSingle: 'one client, CAS, 1 caller',
};
export type Workload = keyof typeof WORKLOADS;

/** Identifies a row of the results. */
export type Row = { readonly part: Part; readonly system: SystemId; readonly workload: Workload };

/** One timed measurement of a row. */
export type CountingSlot = Row & CountingOutcome;

/** The peak resident memory of a system's largest server, over all loads of a part. */
export type PeakMemory = Pick<Row, 'part' | 'system'> & { readonly mebibytes: number };

export type Measurements = {
  readonly slots: readonly CountingSlot[];
  readonly memory: readonly PeakMemory[];
};
