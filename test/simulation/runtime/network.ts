import type { PeerId } from '../../../common/model/ids.ts';
import { messageText } from '../../../server/raft/core/text.ts';
import type {
  AddressedMessage,
  Receiver,
  SnapshotCopyClient,
  Transport,
} from '../../../server/raft/transport/transport.ts';
import { decodeFrame } from '../../../server/raft/transport/codec/frame-decoder.ts';
import { encodeFrame } from '../../../server/raft/transport/codec/frame-encoder.ts';
import type { ProcessGate } from './process-gate.ts';
import type { SimulationRandom } from '../random.ts';
import type { Scheduler } from './scheduler.ts';
import { check } from '../checkers/violation.ts';
import type { Endpoint } from './endpoint.ts';
import { copyClient } from './snapshot-copy.ts';
import { shortName, type Trace } from './trace.ts';

/** The current network conditions, shared by all links. */
export type NetworkQuality = {
  readonly latencyMs: number;
  /** Mean of the random delay that is added to `latencyMs`. */
  readonly jitterMs: number;
  readonly lossChance: number;
  readonly duplicateChance: number;
  readonly reorderChance: number;
};

/** Called for every message that a node sends. */
export type SendObserver = (from: PeerId, message: AddressedMessage) => void;

/** The cause of a cut. A link stays cut until all causes are removed. */
type CutBy = 'fault' | 'loss';

/** What one link loses and delays, in addition to the quality of the whole network. */
type Degradation = { readonly lossChance: number; readonly delayMs: number };

type Link = {
  cut: boolean;
  degradation: Degradation | undefined;
  readonly cutBy: Set<CutBy>;
  /** Incremented when the connection breaks, which drops the messages in flight. */
  epoch: number;
  lastArrivalMs: number;
  /** The sending process whose handshake the receiver has seen. */
  announcedBy: Endpoint | undefined;
  noticePending: boolean;
};

/** Time until a sender detects a broken connection. */
const RESET_NOTICE_MS = 1;
const SILENCE_NOTICE_MS = 300;
const REORDER_SPREAD_MS = 60;

/** Simulates the links between all servers, with each direction independent. */
export class SimulatedNetwork {
  quality: NetworkQuality;
  readonly #scheduler: Scheduler;
  readonly #random: SimulationRandom;
  readonly #trace: Trace;
  readonly #onSend: SendObserver;
  readonly #endpoints = new Map<PeerId, Endpoint>();
  readonly #links = new Map<PeerId, Map<PeerId, Link>>();

  constructor(options: {
    readonly scheduler: Scheduler;
    readonly random: SimulationRandom;
    readonly trace: Trace;
    readonly quality: NetworkQuality;
    readonly onSend: SendObserver;
  }) {
    this.#scheduler = options.scheduler;
    this.#random = options.random;
    this.#trace = options.trace;
    this.quality = options.quality;
    this.#onSend = options.onSend;
  }

  /** Attaches a new process at `peer`, replacing the previous one. */
  attach(peer: PeerId, gate: ProcessGate): Transport {
    const endpoint: Endpoint = {
      peer,
      gate,
      announcement: undefined,
      receiver: undefined,
    };
    this.#endpoints.set(peer, endpoint);
    // No peer has completed a handshake with the new process yet.
    for (const links of this.#links.values()) {
      const link = links.get(peer);
      if (link !== undefined) link.announcedBy = undefined;
    }
    return {
      register: (local, receiver) => {
        endpoint.receiver = receiver;
        endpoint.announcement = local.announcement;
        return () => {
          endpoint.receiver = undefined;
        };
      },
      send: (messages) => {
        for (const batch of byReceiver(messages)) this.#send(endpoint, batch);
      },
      openCopy: (from) => this.#openCopy(endpoint, from),
    };
  }

  /** Cuts or restores the link from `from` to `to`. */
  setCut(
    from: PeerId,
    to: PeerId,
    { cut, by = 'fault' }: { readonly cut: boolean; readonly by?: CutBy },
  ): void {
    const link = this.#link(from, to);
    if (cut) link.cutBy.add(by);
    else link.cutBy.delete(by);
    const isCut = link.cutBy.size > 0;
    if (link.cut === isCut) return;
    link.cut = isCut;
    link.epoch++;
  }

  /** Degrades the link from `from` to `to` until `restoreAll` is called. */
  degrade(from: PeerId, to: PeerId, degradation: Degradation): void {
    this.#link(from, to).degradation = degradation;
  }

  /** Restores every link. */
  restoreAll(): void {
    for (const links of this.#links.values()) {
      for (const link of links.values()) {
        link.cutBy.clear();
        link.cut = false;
        link.degradation = undefined;
      }
    }
  }

  isCut(from: PeerId, to: PeerId): boolean {
    return this.#link(from, to).cut;
  }

  /**
   * Breaks the connections between two servers. Messages in flight are lost, and both sides are
   * notified.
   */
  reset(a: PeerId, b: PeerId): void {
    this.#link(a, b).epoch++;
    this.#link(b, a).epoch++;
    this.#notice(a, b, RESET_NOTICE_MS);
    this.#notice(b, a, RESET_NOTICE_MS);
    this.#disconnect(a, b);
    this.#disconnect(b, a);
  }

  /** Breaks the connections of a process that has terminated. */
  detach(peer: PeerId): void {
    for (const other of this.#endpoints.keys()) {
      if (other === peer) continue;
      this.#link(peer, other).epoch++;
      this.#link(other, peer).epoch++;
      if (this.#link(peer, other).cut) continue;
      this.#notice(other, peer, RESET_NOTICE_MS);
      this.#disconnect(other, peer);
    }
  }

  /** Draws a link delay: the fixed latency plus jitter. */
  delayMs(): number {
    return this.quality.latencyMs + this.#random.exponential(this.quality.jitterMs);
  }

  /** Schedules `deliver` on the receiving server. Returns `false` if it is dropped immediately. */
  carry(from: PeerId, to: PeerId, deliver: (target: Endpoint) => void): boolean {
    const link = this.#link(from, to);
    const target = this.#endpoints.get(to);
    if (target === undefined || link.cut || !target.gate.isAlive()) return false;
    if (this.#random.chance(this.quality.lossChance)) return false;
    if (link.degradation && this.#random.chance(link.degradation.lossChance)) return false;
    const epoch = link.epoch;
    this.#scheduler.after(this.#arrivalMs(link) - this.#scheduler.now(), () => {
      if (link.cut || link.epoch !== epoch) return;
      target.gate.enter('input', () => {
        deliver(target);
      });
    });
    return true;
  }

  #arrivalMs(link: Link): number {
    const arrival = this.#scheduler.now() + this.delayMs() + (link.degradation?.delayMs ?? 0);
    if (this.#random.chance(this.quality.reorderChance)) {
      return arrival + this.#random.between(0, REORDER_SPREAD_MS);
    }
    link.lastArrivalMs = Math.max(arrival, link.lastArrivalMs + 0.001);
    return link.lastArrivalMs;
  }

  #send(sender: Endpoint, messages: readonly AddressedMessage[]): void {
    const to = messages[0]?.message.to;
    if (to === undefined || !sender.gate.isAlive()) return;
    for (const message of messages) this.#onSend(sender.peer, message);
    const bytes = encodeFrame({ messages });
    this.#trace.mixBytes(bytes);
    const copies = this.#random.chance(this.quality.duplicateChance) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      const sent = this.carry(sender.peer, to, (target) => {
        this.#deliver(sender, target, bytes);
      });
      if (!sent) this.#noticeLoss(sender.peer, to);
    }
  }

  #deliver(sender: Endpoint, target: Endpoint, bytes: Uint8Array): void {
    if (target.receiver === undefined) return;
    this.#handshake(sender, target);
    this.#handshake(target, sender);
    const { batches, malformed } = decodeFrame(bytes);
    check(malformed.length === 0, 'codec', () => `${sender.peer} sent: ${malformed.join('; ')}`);
    for (const { messages } of batches) {
      for (const message of messages) this.#receive(sender, target, message);
    }
  }

  #receive(sender: Endpoint, target: Endpoint, message: AddressedMessage): void {
    const rejection = target.receiver?.receive(message);
    if (rejection !== undefined) {
      this.carry(target.peer, sender.peer, ({ receiver }) => receiver?.rejected(rejection));
    }
    this.#trace.event(target.peer, () => {
      const response = rejection === undefined ? '' : `, rejected: ${rejection.reason}`;
      return `receives from ${shortName(sender.peer)}: ${messageText(message.message)}${response}`;
    });
  }

  #handshake(speaker: Endpoint, listener: Endpoint): void {
    const link = this.#link(speaker.peer, listener.peer);
    const { announcement } = speaker;
    if (link.announcedBy === speaker || announcement === undefined) return;
    link.announcedBy = speaker;
    listener.gate.enter('input', () => {
      listener.receiver?.announced(speaker.peer, announcement);
    });
  }

  #noticeLoss(from: PeerId, to: PeerId): void {
    const silent = this.#link(from, to).cut;
    this.#notice(from, to, silent ? SILENCE_NOTICE_MS : RESET_NOTICE_MS);
  }

  #notice(to: PeerId, about: PeerId, delayMs: number): void {
    const link = this.#link(to, about);
    if (link.noticePending) return;
    link.noticePending = true;
    this.#scheduler.after(delayMs, () => {
      link.noticePending = false;
      this.#notify(to, (receiver) => {
        receiver.unreachable(about);
      });
    });
  }

  /** Notifies `to` that the incoming connection from `about` has closed. */
  #disconnect(to: PeerId, about: PeerId): void {
    this.#scheduler.after(RESET_NOTICE_MS, () => {
      this.#notify(to, (receiver) => {
        receiver.disconnected(about);
      });
    });
  }

  #notify(peer: PeerId, notify: (receiver: Receiver) => void): void {
    const endpoint = this.#endpoints.get(peer);
    endpoint?.gate.enter('input', () => {
      if (endpoint.receiver !== undefined) notify(endpoint.receiver);
    });
  }

  #openCopy(
    sender: Endpoint,
    from: { readonly peer: PeerId; readonly copyId: string },
  ): SnapshotCopyClient {
    return copyClient({
      scheduler: this.#scheduler,
      requester: sender,
      source: from.peer,
      copyId: from.copyId,
      carry: (one, other, deliver) => this.carry(one, other, deliver),
    });
  }

  #link(from: PeerId, to: PeerId): Link {
    let links = this.#links.get(from);
    if (links === undefined) {
      links = new Map();
      this.#links.set(from, links);
    }
    let link = links.get(to);
    if (link === undefined) {
      link = {
        cut: false,
        degradation: undefined,
        cutBy: new Set(),
        epoch: 0,
        lastArrivalMs: 0,
        announcedBy: undefined,
        noticePending: false,
      };
      links.set(to, link);
    }
    return link;
  }
}

/** Groups messages by receiver, in order. Each group is sent as one batch. */
function byReceiver(messages: readonly AddressedMessage[]): Iterable<readonly AddressedMessage[]> {
  const [first] = messages;
  if (messages.every(({ message }) => message.to === first?.message.to)) return [messages];
  const groups = new Map<PeerId, AddressedMessage[]>();
  for (const message of messages) {
    const { to } = message.message;
    const group = groups.get(to);
    if (group === undefined) groups.set(to, [message]);
    else group.push(message);
  }
  return groups.values();
}
