import type { Socket } from 'node:net';
import { peerFields } from '../../../../proto/model/peer-id.ts';
import { PeerChannel } from './frame-stream.ts';
import { incompatibility } from './registry.ts';
import { SendQueue } from './send-queue.ts';
import { MISSING_SECRET } from '../shared-secret.ts';
import type { TransportContext } from './transport-context.ts';
import type { AddressedMessage } from '../transport.ts';
import type { GoAway, Hello, ReceivedFrame, RefusedNotice } from '../codec/wire-frame.ts';

export type Caller = {
  readonly socket: Socket;
  /** It has shown the certificate of a server of this cluster. */
  readonly isCertified: boolean;
};

export type IncomingEvents = {
  /** Whether there is room for another server, now that it has greeted. */
  hasRoom(): boolean;
  /** Handles what came; the result goes back to the sender. */
  received(frame: ReceivedFrame): readonly RefusedNotice[];
  ended(): void;
};

/** A connection that another server has made: its requests come in, our answers go back. */
export class IncomingConnection {
  readonly #context: TransportContext;
  readonly #events: IncomingEvents;
  readonly #isCertified: boolean;
  readonly #channel: PeerChannel;
  readonly #queue: SendQueue;
  readonly #cancelGreetingTimeout: () => void;
  #state: 'connecting' | 'open' | 'closed' = 'connecting';
  #lastWriteAt = 0;

  constructor(context: TransportContext, caller: Caller, events: IncomingEvents) {
    this.#context = context;
    this.#events = events;
    this.#isCertified = caller.isCertified;
    this.#queue = new SendQueue(context.limits);
    this.#channel = new PeerChannel(context, caller.socket, {
      received: (frame) => {
        this.#receive(frame);
      },
      drained: () => {
        this.flush();
      },
      ended: () => {
        this.#forget();
      },
    });
    this.#cancelGreetingTimeout = context.clock.after(context.limits.greetingTimeoutMs, () => {
      this.#refuse({ reason: 'no greeting came', denied: false });
    });
    // A word that tells nothing, which callers with TLS wait for: they are believed.
    this.#channel.write({});
  }

  /** Whether the caller has greeted, and is listened to. */
  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** Queues an answer; `flush` at the end of the turn sends. */
  push(addressed: AddressedMessage): void {
    if (!this.#queue.push(addressed, this.#context.clock.now())) {
      this.#context.traffic.count('responsesDropped');
    }
  }

  flush(): void {
    while (this.#state === 'open' && !this.#queue.isEmpty && this.#channel.isWritable) {
      this.#write({ messages: this.#queue.takeFrame() });
    }
  }

  /** Tells the caller which nodes are here now. */
  greet(): void {
    if (this.#state === 'open') this.#write({ hello: this.#context.registry.hello() });
  }

  /** What was said still leaves. */
  close(): void {
    this.#channel.hangUp();
    this.#forget();
  }

  #receive(frame: ReceivedFrame): void {
    if (!this.#greeted(frame)) return;
    const refused = this.#events.received(frame);
    // The caller takes long silence for a broken connection.
    const { clock, limits } = this.#context;
    const isSilent = clock.now() - this.#lastWriteAt > limits.echoAfterMs;
    // Not while the caller, who may be flooding us, does not take what it was told before.
    if ((refused.length > 0 || isSilent) && this.#channel.isWritable) this.#write({ refused });
  }

  /** Takes the greeting, which comes first; false when there is nobody to talk to. */
  #greeted(frame: ReceivedFrame): boolean {
    const { hello } = frame;
    if (hello === undefined && this.isOpen) return true;
    const refusal = this.#refusalOf(frame);
    if (refusal !== undefined || hello === undefined) {
      this.#refuse(refusal ?? { reason: 'a connection must begin with a greeting', denied: false });
      return false;
    }
    if (!this.isOpen) {
      this.#state = 'open';
      this.#channel.know();
      this.#cancelGreetingTimeout();
      this.greet();
    }
    this.#context.registry.announce(hello);
    this.#noteAddress(hello);
    return true;
  }

  #refusalOf({ hello, secret }: ReceivedFrame): GoAway | undefined {
    const { registry, traffic, secret: ours } = this.#context;
    const { address } = this.#channel;
    if (this.#state === 'connecting' && ours?.accepts(secret) === false) {
      traffic.warn('denied', 'refused a server', address, 'it does not know our secret');
      return { reason: MISSING_SECRET, denied: true };
    }
    if (this.#state === 'connecting' && !this.#events.hasRoom()) {
      return { reason: 'there are too many servers already', denied: false };
    }
    const reason = hello && incompatibility(registry.hello(), hello);
    if (reason === undefined) return undefined;
    traffic.warn('incompatible', 'refused a server', address, reason);
    return { reason, denied: false };
  }

  /** Only who is known to be a peer may say where one is: its place could be taken otherwise. */
  #noteAddress({ nodes }: Hello): void {
    const { dialer, secret } = this.#context;
    if (secret === undefined && !this.#isCertified) return;
    for (const { peer } of nodes) dialer.heard(peerFields(peer).host, this.#channel.address);
  }

  #refuse(goAway: GoAway): void {
    if (this.#state === 'closed') return;
    this.#write({ goAway });
    this.close();
  }

  #forget(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#cancelGreetingTimeout();
    this.#events.ended();
  }

  #write(frame: Parameters<PeerChannel['write']>[0]): void {
    this.#lastWriteAt = this.#context.clock.now();
    this.#channel.write(frame);
  }
}
