import type { PeerAccess } from './ports/grpc/counters/leader-connection.ts';
import {
  PEER_MESSAGE_BYTES_MAX,
  peerChannelOptions,
} from './raft/transport/peer-channel-options.ts';
import { metadataWith, type SharedSecret } from './raft/transport/shared-secret.ts';

/** Gives calls between members the channel settings and the authentication of Raft's streams. */
export function peerAccess(secret: SharedSecret | undefined): PeerAccess {
  return {
    channelOptions: (address) => peerChannelOptions(address, PEER_MESSAGE_BYTES_MAX),
    metadata: () => metadataWith(secret),
  };
}
