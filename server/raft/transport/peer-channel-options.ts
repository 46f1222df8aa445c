import type { ChannelOptions } from '@grpc/grpc-js';

/** The HTTP/2 flow-control window between peers, for a stream and for a connection. */
export const PEER_WINDOW_BYTES = 2_097_152;

/** Returns the options for a channel to a peer: its own connection, no HTTP proxy, no retries. */
export function peerChannelOptions(authority: string, messageBytesMax: number): ChannelOptions {
  return {
    'grpc.default_authority': authority,
    'grpc.enable_http_proxy': 0,
    'grpc.enable_retries': 0,
    'grpc.enable_channelz': 0,
    'grpc.service_config_disable_resolution': 1,
    // Otherwise channels to one address share one connection, and a snapshot delays heartbeats.
    'grpc.use_local_subchannel_pool': 1,
    'grpc.initial_reconnect_backoff_ms': 50,
    'grpc.max_reconnect_backoff_ms': 1_000,
    'grpc.dns_min_time_between_resolutions_ms': 1_000,
    'grpc.max_receive_message_length': messageBytesMax,
    'grpc.max_send_message_length': messageBytesMax,
    'grpc-node.flow_control_window': PEER_WINDOW_BYTES,
  };
}

/** The largest gRPC message between peers: one oversized entry still fits a frame of its own. */
export const PEER_MESSAGE_BYTES_MAX = 16_777_216;
