import type { Socket } from 'node:net';
import type { PeerId } from '../../../../proto/model/ids.ts';
import { peerAddress, peerFields } from '../../../../proto/model/peer-id.ts';
import { PEER_PROTOCOL, PeerChannel } from './frame-stream.ts';
import { incompatibility } from './registry.ts';
import { secured } from '../../../../proto/security/tls-dialing.ts';
import type { TransportContext } from './transport-context.ts';
import type { Frame, Hello, ReceivedFrame } from '../codec/wire-frame.ts';

/** A stalled loop counts as silence only this long: what it did not read is not the peer's fault. */
const SILENCE_STEP_MAX_MS = 250;

/** `denied`: the peer asks for another secret than ours. */
export type LossCause = 'broken' | 'denied';

export type ConnectionEvents = {
  /** The peer greeted: frames may be sent. */
  opened(): void;
  received(frame: ReceivedFrame): void;
  /** The network takes more again. */
  drained(): void;
  /** It broke or was never made; called once, and not after `close`. */
  lost(reason: string, cause: LossCause): void;
};

/** One attempt to connect to a server, and the channel that comes of it. Never reconnects. */
export class PeerConnection {
  readonly #context: TransportContext;
  readonly #address: string;
  readonly #host: string;
  /** Where the peer had been heard from when this attempt began. */
  readonly #heard: string | undefined;
  readonly #events: ConnectionEvents;
  readonly #handshake = new AbortController();
  readonly #cancelDial: () => void;
  readonly #cancelTimeout: () => void;
  #channel: PeerChannel | undefined;
  #state: 'connecting' | 'open' | 'closed' = 'connecting';
  #framesHeard = 0;
  #silentMs = 0;
  #lastSentAt: number | undefined;

  constructor(context: TransportContext, peer: PeerId, events: ConnectionEvents) {
    this.#context = context;
    this.#address = peerAddress(peer);
    this.#events = events;
    const { host, port } = peerFields(peer);
    this.#host = host;
    this.#heard = context.dialer.lastHeard(host);
    this.#cancelTimeout = context.clock.after(context.limits.connectTimeoutMs, () => {
      this.#lose(`no connection within ${context.limits.connectTimeoutMs} ms`);
    });
    this.#cancelDial = context.dialer.dial({
      host,
      port,
      connected: (socket) => {
        this.#reach(socket);
      },
      failed: (reason) => {
        this.#lose(reason);
      },
    });
  }

  /** Whether a frame may be sent now: greeted, and the network takes more. */
  get isWritable(): boolean {
    return this.#state === 'open' && this.#channel?.isWritable === true;
  }

  send(frame: Frame): void {
    this.#channel?.write(frame);
  }

  /** Tells the peer which nodes are here now. */
  greet(): void {
    this.send({ hello: this.#context.registry.hello() });
  }

  /** Called at the end of each turn with something to send; finds out that nothing comes back. */
  checkSilence(): void {
    if (this.#state !== 'open' || this.#channel === undefined) return;
    const { framesReceived } = this.#channel;
    if (framesReceived !== this.#framesHeard) {
      this.#framesHeard = framesReceived;
      this.#silentMs = 0;
      this.#lastSentAt = undefined;
    }
    const now = this.#context.clock.now();
    if (this.#lastSentAt !== undefined) {
      this.#silentMs += Math.min(now - this.#lastSentAt, SILENCE_STEP_MAX_MS);
    }
    this.#lastSentAt = now;
    const { silenceMaxMs } = this.#context.limits;
    if (this.#silentMs > silenceMaxMs) this.#lose(`no answer for more than ${silenceMaxMs} ms`);
  }

  /** What was sent still leaves. */
  close(): void {
    this.#state = 'closed';
    this.#cancelTimeout();
    this.#cancelDial();
    this.#handshake.abort();
    this.#channel?.hangUp();
  }

  #reach(socket: Socket): void {
    const { tls } = this.#context;
    if (tls === undefined) {
      this.#open(socket);
      return;
    }
    const target = { host: this.#host, protocol: PEER_PROTOCOL };
    secured(tls, { socket, target, signal: this.#handshake.signal }).then(
      (connection) => {
        this.#open(connection.socket);
      },
      (error: unknown) => {
        this.#lose(error instanceof Error ? error.message : String(error));
      },
    );
  }

  #open(socket: Socket): void {
    if (this.#state === 'closed') {
      socket.destroy();
      return;
    }
    this.#channel = new PeerChannel(this.#context, socket, {
      received: (frame) => {
        this.#receive(frame);
      },
      drained: () => {
        if (this.#state === 'open') this.#events.drained();
      },
      ended: (reason) => {
        this.#lose(reason);
      },
    });
    const { registry, secret } = this.#context;
    this.#channel.write({
      hello: registry.hello(),
      ...(secret !== undefined && { secret: secret.current() }),
    });
  }

  #receive(frame: ReceivedFrame): void {
    const { goAway } = frame;
    if (goAway !== undefined) this.#lose(goAway.reason, goAway.denied ? 'denied' : 'broken');
    else if (this.#greeted(frame)) this.#events.received(frame);
  }

  /** Takes the greeting, which comes first; false when there is nobody to talk to. */
  #greeted({ hello }: ReceivedFrame): boolean {
    const { registry, traffic } = this.#context;
    if (hello === undefined) {
      if (this.#state === 'open') return true;
      this.#lose('the server did not greet');
      return false;
    }
    const reason = this.#mistaken(hello) ?? incompatibility(registry.hello(), hello);
    if (reason !== undefined) {
      traffic.warn('incompatible', 'cannot talk to a server', this.#address, reason);
      this.#lose(reason);
      return false;
    }
    if (this.#state === 'connecting') {
      this.#state = 'open';
      this.#channel?.know();
      this.#cancelTimeout();
      this.#events.opened();
    }
    registry.announce(hello);
    return true;
  }

  /** An address may have gone over to another server, or lead to ourselves. */
  #mistaken({ nodes }: Hello): string | undefined {
    const addresses = new Set(nodes.map(({ peer }) => peerAddress(peer)));
    if (addresses.size === 0 || addresses.has(this.#address)) return undefined;
    return `it is ${[...addresses].join(', ')}`;
  }

  #lose(reason: string, cause: LossCause = 'broken'): void {
    if (this.#state === 'closed') return;
    // An attempt that began before the peer spoke from elsewhere says nothing about that place.
    if (this.#state === 'connecting') this.#context.dialer.forget(this.#host, this.#heard);
    this.#channel?.destroy();
    this.close();
    this.#events.lost(reason, cause);
  }
}
