/** The public API of `atomicraft/client`. */
export { AtomicClient, connect } from './atomic-client.ts';
export type { ConnectOptions } from './api/connect-options.ts';
export type * from './api/call-types.ts';
export type { Allowance, AllowanceOptions } from './allowances/allowance.ts';
export type { Lock, LockedWork } from './locks/lock.ts';
export type { Amounts, Reservation } from './reservation.ts';
export type { Description, Holder, KeyKind, MemoryUsage } from '../common/counters/descriptions.ts';
export type { ReservationInfo } from '../common/counters/reservations.ts';
export type { BlockAllocator, BlockAllocatorOptions } from './block-allocator.ts';
// oxlint-disable-next-line typescript/no-deprecated -- Applications of 0.5.0 import these names.
export type { Sequence, SequenceOptions } from './block-allocator.ts';
export { AtomicError, type AtomicErrorCode, type Outcome } from './errors/atomic-error.ts';
export type {
  RangeGrant,
  SequenceStatus,
  SequenceValue,
  SetResult,
} from '../common/counters/sequences.ts';
export {
  MembershipClient,
  type Guard,
  type KeyspaceInfo,
  type MemberList,
  type MembershipChange,
  type MembershipClientOptions,
  type MemberStatus,
} from './admin/membership-client.ts';
export { MembershipError } from './errors/membership-error.ts';
export {
  ReplicaClient,
  type ReplicaClientOptions,
  type ReplicaGuard,
  type ReplicaStatus,
} from './admin/replica-client.ts';
export { RouteTable, type LeaderSelection, type RouteUpdate } from './routing/route-table.ts';
export {
  identityFrom,
  type ClientTls,
  type ReplicaTls,
  type TlsIdentity,
} from './connection/tls.ts';
export { afterPlan, descendsFrom, resetsOf, supersedes } from '../common/model/lineage-path.ts';
