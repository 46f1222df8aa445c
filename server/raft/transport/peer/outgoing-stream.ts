import { once } from 'node:events';
import { Client, credentials, status } from '@grpc/grpc-js';
import type { ClientDuplexStream, StatusObject } from '@grpc/grpc-js';
import { causeIn } from '../../../../common/grpc/status-text.ts';
import type { PeerId } from '../../../../common/model/ids.ts';
import { peerAddress, peerFields } from '../../../../common/model/peer-id.ts';
import { TlsCredentials } from '../../../../common/security/tls-credentials.ts';
import type { Frame, Hello, ReceivedFrame } from '../codec/wire-frame.ts';
import { metadataWith } from '../shared-secret.ts';
import type { ObservedAddress } from './address-book.ts';
import { FrameStream, STREAM_FRAMES } from './frame-stream.ts';
import { PEER_CHANNEL_OPTIONS } from '../member-channels.ts';
import { incompatibility } from './registry.ts';
import { SocketTarget } from './socket-options.ts';
import type { TransportContext } from './transport-context.ts';

/** A stall of our own event loop counts as silence of the peer for at most this long. */
const SILENCE_STEP_MAX_MS = 250;
/** How long a closed stream may take to deliver its last frames. */
const LINGER_MS = 1_000;

/**
 * `cut`: the stream ended after a successful handshake, with any status.
 * `denied`: the peer rejected our secret or certificate.
 * `timedOut`: the handshake did not finish in time.
 * `failed`: there was no successful handshake for another reason.
 */
export type LossCause = 'cut' | 'denied' | 'timedOut' | 'failed';

export type OutgoingEvents = {
  /** The handshake is complete, and frames may be sent. */
  opened(hello: Hello): void;
  received?(frame: ReceivedFrame): void;
  /** The stream is writable again. */
  drained?(): void;
  /** Called at most once, and never after `close`. */
  lost(reason: string, cause: LossCause): void;
};

/**
 * One StreamFrames call to a server. It has its own channel and connection, so a new stream is not
 * affected by the reconnect backoff of grpc-js or by a dead connection. It never reconnects.
 */
export class OutgoingStream {
  readonly #context: TransportContext;
  readonly #address: string;
  readonly #host: string;
  readonly #observed: ObservedAddress | undefined;
  readonly #events: OutgoingEvents;
  readonly #socket = new AbortController();
  readonly #target: SocketTarget;
  readonly #client: Client;
  readonly #call: ClientDuplexStream<Buffer, Buffer>;
  readonly #frames: FrameStream;
  /** Cancels the connect timeout or, after `close`, the linger timeout. */
  #cancelTimeout: () => void;
  #state: 'connecting' | 'open' | 'closed' = 'connecting';
  #framesAtLastCheck = 0;
  #silentMs = 0;
  #lastCheckAt: number | undefined;

  constructor(
    context: TransportContext,
    peer: PeerId,
    events: OutgoingEvents,
    timeoutMs = context.limits.connectTimeoutMs,
  ) {
    const { addresses, clock, secret, tls, traffic } = context;
    const { host, port } = peerFields(peer);
    const { signal } = this.#socket;
    this.#context = context;
    this.#address = peerAddress(peer);
    this.#host = host;
    this.#observed = addresses.observed(host);
    this.#events = events;
    this.#target = new SocketTarget({ host, port, lookup: addresses.lookup, signal });
    this.#client = new Client(
      this.#target.uri,
      tls === undefined ? credentials.createInsecure() : new TlsCredentials(tls, signal),
      {
        ...PEER_CHANNEL_OPTIONS,
        ...this.#target.channelOptions,
        'grpc.default_authority': this.#address,
        // Otherwise grpc-js can connect again before it reports that the first attempt has failed.
        'grpc.initial_reconnect_backoff_ms': 2 * timeoutMs,
      },
    );
    this.#call = this.#client.makeBidiStreamRequest(
      STREAM_FRAMES.path,
      STREAM_FRAMES.requestSerialize,
      STREAM_FRAMES.responseDeserialize,
      metadataWith(secret),
    );
    this.#frames = new FrameStream(this.#call, {
      traffic,
      address: this.#address,
      received: (frame) => {
        if (this.#acceptHello(frame.hello)) events.received?.(frame);
      },
      drained: () => events.drained?.(),
      broken: (reason) => {
        this.#lose(reason);
      },
    });
    // A status event follows every error.
    this.#call.on('error', () => undefined);
    this.#call.on('status', (end: StatusObject) => {
      this.#lose(reasonOf(end), end.code === status.PERMISSION_DENIED ? 'denied' : 'failed');
    });
    this.#cancelTimeout = clock.after(timeoutMs, () => {
      this.#lose(`no connection within ${timeoutMs} ms`, 'timedOut');
    });
    // Sent without waiting for response headers, which a proxy may hold until the first message.
    this.sendHello();
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get isWritable(): boolean {
    return this.isOpen && this.#frames.isWritable;
  }

  send(frame: Frame): void {
    this.#frames.write(frame);
  }

  /** Sends the current list of local nodes. */
  sendHello(): void {
    // Given our minimum, an older server would end the call without its own Hello. `#acceptHello`
    // enforces the minimum instead, so that the local nodes learn which version that server has.
    this.send({ hello: { ...this.#context.registry.hello(), formatVersionMin: 0 } });
  }

  /** Ends the stream if the peer has stopped responding. Call it whenever there is something to send. */
  checkSilence(): void {
    if (this.#state !== 'open') return;
    const { framesReceived } = this.#frames;
    if (framesReceived !== this.#framesAtLastCheck) {
      this.#framesAtLastCheck = framesReceived;
      this.#silentMs = 0;
      this.#lastCheckAt = undefined;
    }
    const now = this.#context.clock.now();
    if (this.#lastCheckAt !== undefined) {
      this.#silentMs += Math.min(now - this.#lastCheckAt, SILENCE_STEP_MAX_MS);
    }
    this.#lastCheckAt = now;
    const { silenceMaxMs } = this.#context.limits;
    if (this.#silentMs > silenceMaxMs) this.#lose(`no response for more than ${silenceMaxMs} ms`);
  }

  /** Resolves when the connection has been closed, for any reason. */
  async destroyed(): Promise<void> {
    const { signal } = this.#socket;
    if (!signal.aborted) await once(signal, 'abort');
  }

  /** Ends the stream after the frames that were already sent. */
  close(): void {
    if (this.#state !== 'open') {
      this.#destroy();
      return;
    }
    this.#state = 'closed';
    this.#frames.stop();
    this.#call.end();
    this.#cancelTimeout = this.#context.clock.after(LINGER_MS, () => {
      this.#destroy();
    });
  }

  /** Handles the Hello of a frame, which the first frame must have. False if the stream was ended. */
  #acceptHello(hello: Hello | undefined): boolean {
    const { registry, traffic } = this.#context;
    if (hello === undefined) {
      if (this.#state === 'open') return true;
      this.#lose('the server did not begin with a Hello');
      return false;
    }
    const wrongServer = this.#wrongServer(hello);
    const reason = wrongServer ?? incompatibility(registry.hello(), hello);
    if (reason !== undefined) {
      traffic.warn('incompatible', 'cannot use a server', this.#address, reason);
      this.#lose(reason);
      if (wrongServer === undefined) registry.announce(hello);
      return false;
    }
    if (this.#state === 'connecting') {
      this.#target.assertApplied();
      this.#state = 'open';
      this.#cancelTimeout();
      this.#events.opened(hello);
    }
    registry.announce(hello);
    return true;
  }

  /** An IP address may have been reassigned to another server, or to this one. */
  #wrongServer({ nodes }: Hello): string | undefined {
    const addresses = new Set(nodes.map(({ peer }) => peerAddress(peer)));
    if (addresses.size === 0 || addresses.has(this.#address)) return undefined;
    return `the address leads to ${[...addresses].join(', ')}`;
  }

  #lose(reason: string, whileConnecting: LossCause = 'failed'): void {
    const state = this.#state;
    this.#destroy();
    if (state === 'open') {
      this.#events.lost(reason, 'cut');
    } else if (state === 'connecting') {
      this.#context.addresses.failed(this.#host, this.#observed);
      this.#events.lost(reason, whileConnecting);
    }
  }

  #destroy(): void {
    if (this.#socket.signal.aborted) return;
    this.#state = 'closed';
    this.#frames.stop();
    this.#cancelTimeout();
    this.#call.cancel();
    this.#client.close();
    this.#socket.abort();
  }
}

function reasonOf({ code, details }: StatusObject): string {
  if (code === status.OK) return 'the server closed the stream';
  return `${causeIn(details)} (${status[code]})`;
}
