/** The limits and timeouts of a transport. Names that end in `Ms` are in milliseconds. */
export type TransportLimits = {
  /** The timeout for connecting and completing the handshake. */
  readonly connectTimeoutMs: number;
  /**
   * The timeout doubles up to this whenever it expires, because a starved processor can make every
   * handshake slow. Kept short, because an attempt that hangs delays the end of a partition.
   */
  readonly connectTimeoutMaxMs: number;
  /** The delay before the first reconnect. It doubles up to the maximum. */
  readonly reconnectDelayMinMs: number;
  /** Kept short, because attempts are cheap and a restarted peer should be reached quickly. */
  readonly reconnectDelayMaxMs: number;
  /** A stream is considered broken if it receives nothing for this long while it is sending. */
  readonly silenceMaxMs: number;
  /** After this long without a write, the server responds to the next frame with an empty one. */
  readonly echoAfterMs: number;
  /** An incoming stream that has sent no Hello after this long is ended. */
  readonly handshakeTimeoutMs: number;
  /** The maximum frame size, unless a single message is larger. */
  readonly frameBytesMax: number;
  /** Queued bytes per server. Further appends are dropped, and the peer is reported unreachable. */
  readonly bufferedBytesMax: number;
  /** Queued messages other than appends, per server. Above this, the oldest are dropped. */
  readonly bufferedUrgentMax: number;
  /** Messages that waited this long for a connection are dropped; Raft has resent them by then. */
  readonly messageLifeMs: number;
  /** The maximum number of outgoing links. Above it, the least recently used one is closed. */
  readonly linksMax: number;
  /** The maximum number of incoming streams. Further streams are rejected. */
  readonly incomingMax: number;
  /** Concurrent snapshot chunk reads for all peers. Further reads are rejected with EBUSY. */
  readonly copyReadsMax: number;
  /** The first timeout for one snapshot chunk. */
  readonly copyTimeoutMs: number;
};

export const DEFAULT_TRANSPORT_LIMITS: TransportLimits = {
  connectTimeoutMs: 1_000,
  connectTimeoutMaxMs: 4_000,
  reconnectDelayMinMs: 20,
  reconnectDelayMaxMs: 200,
  silenceMaxMs: 2_000,
  echoAfterMs: 500,
  handshakeTimeoutMs: 10_000,
  frameBytesMax: 1_048_576,
  bufferedBytesMax: 16_777_216,
  bufferedUrgentMax: 1_024,
  messageLifeMs: 1_000,
  linksMax: 64,
  incomingMax: 256,
  copyReadsMax: 16,
  copyTimeoutMs: 10_000,
};
