import {
  Client,
  status,
  type ChannelCredentials,
  type ChannelOptions,
  type Metadata,
} from '@grpc/grpc-js';
import { ChannelPool } from '../../../common/grpc/channel-pool.ts';
import { isServiceError, unaryCall, type UnaryMethod } from '../../../common/grpc/unary-call.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import { peerAddress } from '../../../common/model/peer-id.ts';
import { metadataWith, type SharedSecret } from './shared-secret.ts';

/** The HTTP/2 flow-control window between peers, for a stream and for a connection. */
export const PEER_WINDOW_BYTES = 2_097_152;
/** The largest gRPC message between peers: one oversized entry still fits a frame of its own. */
export const PEER_MESSAGE_BYTES_MAX = 16_777_216;

/** The options of every channel to a member: its own connection, no HTTP proxy, no retries. */
export const PEER_CHANNEL_OPTIONS: ChannelOptions = {
  'grpc.enable_http_proxy': 0,
  'grpc.enable_retries': 0,
  'grpc.enable_channelz': 0,
  'grpc.service_config_disable_resolution': 1,
  // Otherwise channels to one address share one connection, and a snapshot delays heartbeats.
  'grpc.use_local_subchannel_pool': 1,
  // A rescheduled member keeps its name but gets a new address, so resolve and reconnect quickly.
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 1_000,
  'grpc.dns_min_time_between_resolutions_ms': 1_000,
  'grpc.max_receive_message_length': PEER_MESSAGE_BYTES_MAX,
  'grpc.max_send_message_length': PEER_MESSAGE_BYTES_MAX,
  'grpc-node.flow_control_window': PEER_WINDOW_BYTES,
};

/** A server's channels to other members, for everything except Raft's stream of messages. */
export class MemberChannels extends ChannelPool<Client> {
  readonly #credentials: ChannelCredentials;
  readonly #secret: SharedSecret | undefined;

  constructor(credentials: ChannelCredentials, secret?: SharedSecret) {
    super(credentials, PEER_CHANNEL_OPTIONS, (...args) => new Client(...args));
    this.#credentials = credentials;
    this.#secret = secret;
  }

  /** Returns the metadata that authenticates a call as this member's. */
  metadata(): Metadata {
    return metadataWith(this.#secret);
  }

  /** Makes one call as this member. Timeouts count as silence. @throws ServiceError */
  async call<Request, Response>(
    peer: PeerId,
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
    timeoutMs: number,
  ): Promise<Response> {
    const options = { metadata: this.metadata(), timeoutMs };
    const address = peerAddress(peer);
    const client = this.to(address, { isOneServer: true, awaitsResponse: true });
    try {
      const response = await unaryCall(client, method, request, options);
      this.recordResponse(address);
      return response;
    } catch (error) {
      const hasTimedOut = isServiceError(error) && error.code === status.DEADLINE_EXCEEDED;
      if (!hasTimedOut) this.recordResponse(address);
      throw error;
    }
  }

  /** Returns channels with connections of their own, which delay no other call. Dispose of them. */
  separate(): MemberChannels {
    return new MemberChannels(this.#credentials, this.#secret);
  }
}
