import { type ChannelOptions, type Metadata } from '@grpc/grpc-js';
import { Consistency } from '../../../../../proto/gen/atomic/v1/atomic.ts';
import type { ReadConsistency } from '../../../../raft/index.ts';

/** How members connect to and authenticate each other. The Raft transport uses the same settings. */
export type PeerAccess = {
  readonly channelOptions: (address: string) => ChannelOptions;
  /** Returns the metadata of an outgoing call. */
  readonly metadata: () => Metadata;
};

export const WIRE_CONSISTENCY: Readonly<Record<ReadConsistency, Consistency>> = {
  linearizable: Consistency.CONSISTENCY_LINEARIZABLE,
  lease: Consistency.CONSISTENCY_LEASE,
  member: Consistency.CONSISTENCY_MEMBER,
};
