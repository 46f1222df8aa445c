/** The public API of `atomicraft-client/admin`, which administers a group and its members. */
export {
  MembershipClient,
  type Guard,
  type KeyspaceInfo,
  type MemberList,
  type MembershipChange,
  type MemberStatus,
} from './membership-client.ts';
export type { MembershipClientOptions } from './admin-calls.ts';
export {
  ReplicaClient,
  type ReplicaClientOptions,
  type ReplicaGuard,
  type ReplicaResetPlan,
  type ReplicaStatus,
} from './replica-client.ts';
export { MembershipError } from '../errors/membership-error.ts';
export { identityFrom, type ReplicaTls, type TlsIdentity } from '../connection/tls.ts';
export type {
  RangeGrant,
  SequenceStatus,
  SequenceValue,
  SetResult,
} from '../../common/counters/sequences.ts';
