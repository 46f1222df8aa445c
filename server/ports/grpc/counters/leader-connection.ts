import type { ChannelCredentials, ChannelOptions, Metadata } from '@grpc/grpc-js';
import { AtomicServiceClient } from '../../../../proto/gen/atomic/v1/atomic.ts';
import { MEMBER_METADATA, callMetadata } from '../../../../proto/grpc/call-metadata.ts';
import { positionText } from '../../../../proto/model/commit-position.ts';
import { percentEncoded } from '../../../../proto/model/lineage-path.ts';
import { SenderStream } from '../../../../proto/session/stream.ts';
import type { LeaderConnection } from '../../../atomic/forwarding/router.ts';
import { peerAddress, type Clock, type Origin, type PeerId } from '../../../raft/index.ts';

/** How members connect to and authenticate each other. The Raft transport uses the same settings. */
export type PeerAccess = {
  readonly channelOptions: (address: string) => ChannelOptions;
  /** Returns the metadata of an outgoing call. */
  readonly metadata: () => Metadata;
};

type ConnectionOptions = {
  readonly group: string;
  readonly clock: Clock;
  readonly credentials: ChannelCredentials;
  readonly access: PeerAccess;
};

/** Connects a member to the leader's `Session` method, as a peer. */
export function connectToLeader(
  leader: PeerId,
  { lineage, clusterId }: Origin,
  { group, clock, credentials, access }: ConnectionOptions,
): LeaderConnection {
  const address = peerAddress(leader);
  const client = new AtomicServiceClient(address, credentials, access.channelOptions(address));
  const origin = { lineage: percentEncoded(lineage), clusterId: percentEncoded(clusterId) };
  let stream: SenderStream | undefined;
  const open = (): SenderStream => {
    const metadata = callMetadata(group, origin);
    metadata.merge(access.metadata());
    metadata.set(MEMBER_METADATA, 'true');
    return new SenderStream(client.session(metadata), {
      clock,
      awaitsHeaders: true,
      bytesMax: Infinity,
      // The leader ignores other lineages, and a caller's long one would be sent for every batch.
      positionOf: (seen) => (seen?.lineage === lineage ? positionText(seen) : undefined),
      // A rejection of this member, such as a wrong secret, is not the fault of its callers.
      onEnd: ({ outcome, message }) => ({
        outcome,
        code: 'unavailable',
        reason: 'EHOSTUNREACH',
        message: `cannot forward to the leader ${leader}: ${message}`,
      }),
    });
  };
  return {
    stream: () => (stream?.isOpen === true ? stream : (stream = open())),
    close: (reason) => {
      stream?.abandon(reason);
      client.close();
    },
  };
}
