import { MonotonicMs, type PeerId } from '../../../../common/model/ids.ts';
import { peerAddress } from '../../../../common/model/peer-id.ts';
import { backoffMs } from '../../../../common/scheduling/backoff.ts';
import { PairMap, type Pair } from './pair-map.ts';
import { OutgoingStream, type LossCause, type OutgoingEvents } from './outgoing-stream.ts';
import { SendQueue } from './send-queue.ts';
import type { TransportContext } from './transport-context.ts';
import type { AddressedMessage } from '../transport.ts';
import type { ReceivedFrame } from '../codec/wire-frame.ts';

/**
 * Sends requests to one server, for all nodes of this process. Opens a stream with the first message
 * and reopens it whenever it ends: immediately after a cut, with backoff after a failed attempt.
 */
export class OutgoingLink {
  readonly #context: TransportContext;
  readonly #peer: PeerId;
  readonly #received: (frame: ReceivedFrame) => void;
  readonly #queue: SendQueue;
  /** The node pairs that have sent messages since the peer was last reported unreachable. */
  readonly #pairs = new PairMap<Pair>();
  /** The node pairs whose appends were dropped since the last flush because the queue was full. */
  readonly #dropped = new PairMap<Pair>();
  #stream: OutgoingStream | undefined;
  #cancelRetry: (() => void) | undefined;
  #attemptStartedAt = 0;
  /** Consecutive attempts that did not complete the handshake. */
  #failures = 0;
  #connectTimeoutMs: number;
  #lastLoss: LossCause | undefined;
  #closed = false;
  #lastUsedAt: MonotonicMs;

  /** `peer`: any peer at the server's address. */
  constructor(context: TransportContext, peer: PeerId, received: (frame: ReceivedFrame) => void) {
    this.#context = context;
    this.#peer = peer;
    this.#received = received;
    this.#queue = new SendQueue(context.limits);
    this.#connectTimeoutMs = context.limits.connectTimeoutMs;
    this.#lastUsedAt = context.clock.now();
  }

  get lastUsedAt(): MonotonicMs {
    return this.#lastUsedAt;
  }

  /** Queues a message for the next `flush`. */
  push(addressed: AddressedMessage): void {
    const { from, to } = addressed.message;
    const { group } = addressed;
    const pair = { group, from, to };
    if (this.#pairs.get(pair) === undefined) this.#pairs.set(pair, pair);
    this.#lastUsedAt = this.#context.clock.now();
    if (this.#queue.push(addressed, this.#lastUsedAt)) return;
    this.#dropped.set(pair, pair);
    this.#context.traffic.count('appendsDropped');
  }

  /** Sends what is queued, or starts to connect. */
  flush(): void {
    if (this.#closed) return;
    if (this.#stream === undefined) {
      if (this.#cancelRetry === undefined) this.#connect();
    } else {
      this.#stream.checkSilence();
      this.#pump();
    }
    this.#report(this.#dropped);
  }

  /** Sends the current list of local nodes, if there is a stream. */
  sendHello(): void {
    this.#stream?.sendHello();
  }

  /** Resolves when the server has received the last frames, or after a short timeout. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#cancelRetry?.();
    // A leader that stops may have queued a TimeoutNow behind a pending write.
    if (this.#stream?.isOpen === true && !this.#queue.isEmpty) {
      this.#stream.send({ messages: this.#queue.takeFrame() });
    }
    this.#stream?.close();
    await this.#stream?.destroyed();
  }

  #connect(): void {
    const { clock, traffic } = this.#context;
    this.#attemptStartedAt = clock.now();
    const events: OutgoingEvents = {
      opened: () => {
        if (this.#lastLoss === 'cut') traffic.count('connected');
        else traffic.info('connected', 'connected to a server', peerAddress(this.#peer));
        this.#failures = 0;
        this.#pump();
      },
      received: this.#received,
      drained: () => {
        this.#pump();
      },
      lost: (reason, cause) => {
        this.#lost(reason, cause);
      },
    };
    this.#stream = new OutgoingStream(this.#context, this.#peer, events, this.#connectTimeoutMs);
  }

  #pump(): void {
    if (this.#queue.isEmpty || this.#stream?.isWritable !== true) return;
    this.#stream.send({ messages: this.#queue.takeFrame() });
  }

  #lost(reason: string, cause: LossCause): void {
    const { clock, limits } = this.#context;
    this.#stream = undefined;
    this.#logLoss(reason, cause);
    this.#lastLoss = cause;
    const longerMs = Math.min(2 * this.#connectTimeoutMs, limits.connectTimeoutMaxMs);
    this.#connectTimeoutMs = Math.max(limits.connectTimeoutMs, cause === 'timedOut' ? longerMs : 0);
    this.#queue.dropStale(MonotonicMs(clock.now() - limits.messageLifeMs));
    this.#cancelRetry = clock.after(this.#retryDelayMs(cause), () => {
      this.#cancelRetry = undefined;
      if (cause === 'cut' || !this.#queue.isEmpty) this.#connect();
    });
    // Frames in flight may be lost. A leader then probes the follower's log and sends them again.
    this.#report(this.#pairs);
  }

  #retryDelayMs(cause: LossCause): number {
    const { clock, limits } = this.#context;
    const { reconnectDelayMinMs: firstMs, reconnectDelayMaxMs: lastMs } = limits;
    // No delay, unless streams are being cut as fast as they are opened.
    if (cause === 'cut') {
      return Math.max(0, this.#attemptStartedAt + firstMs - clock.now());
    }
    return backoffMs({ firstMs, lastMs }, this.#failures++);
  }

  #logLoss(reason: string, cause: LossCause): void {
    const { traffic } = this.#context;
    const address = peerAddress(this.#peer);
    if (cause === 'cut') {
      traffic.warn('cut', 'a peer stream was cut; reopening it', address, reason);
    } else if (cause === 'denied' && this.#lastLoss === 'denied') {
      // Wrong credentials stay wrong until an administrator replaces them, so log them once.
      traffic.count('disconnected');
    } else {
      traffic.warn('disconnected', 'no connection to a server', address, reason);
    }
  }

  #report(pairs: PairMap<Pair>): void {
    if (pairs.size === 0) return;
    const reported = pairs.values();
    pairs.clear();
    for (const { group, from, to } of reported) {
      this.#context.registry.receiverOf(group, from)?.unreachable(to);
    }
  }
}
