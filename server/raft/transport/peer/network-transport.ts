import type { Socket } from 'node:net';
import process from 'node:process';
import { credentials, type ChannelCredentials } from '@grpc/grpc-js';
import type { PeerId } from '../../../../proto/model/ids.ts';
import { peerAddress } from '../../../../proto/model/peer-id.ts';
import type { Clock } from '../../node/clock.ts';
import type { Logger } from '../../node/logger.ts';
import { Dialer } from './address-book.ts';
import { HeldBytes } from '../../../grpc/held-bytes.ts';
import { IncomingConnection, type Caller } from './incoming-stream.ts';
import { OutgoingLink } from './outgoing-link.ts';
import { PairMap } from './pair-map.ts';
import type { Pair } from './pair-map.ts';
import { Registry } from './registry.ts';
import type { SharedSecret } from '../shared-secret.ts';
import { GrpcSnapshotCopyClient } from '../snapshot/copy-client.ts';
import { TlsCredentials } from '../../../../proto/security/tls-credentials.ts';
import type { DialingTls } from '../../../../proto/security/tls-dialing.ts';
import { TrafficLog } from './traffic-log.ts';
import type { TrafficEvent } from './traffic-log.ts';
import type { TransportContext } from './transport-context.ts';
import { DEFAULT_TRANSPORT_LIMITS } from './transport-limits.ts';
import type { TransportLimits } from './transport-limits.ts';
import { turnAway } from './reject-connection.ts';
import type {
  AddressedMessage,
  PeerAnnouncement,
  Refusal,
  Receiver,
  SnapshotCopyClient,
  SnapshotCopySource,
  Transport,
} from '../transport.ts';
import type { ReceivedBatch, ReceivedFrame, RefusedNotice } from '../codec/wire-frame.ts';
import { isResponse } from '../codec/wire.ts';

/** Answers find their way back by who asked whom; strangers choose their name, so it is bounded. */
const RETURN_PATHS_MAX = 4_096;

export type NetworkTransportOptions = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits?: Partial<TransportLimits>;
  /** Shown to other servers and asked of them; absent: none. */
  readonly secret?: SharedSecret | undefined;
  /** For connections to other servers; absent: they are not encrypted. */
  readonly tls?: DialingTls | undefined;
};

/**
 * Messages between servers over TCP or TLS: one outgoing connection for each remote address, shared by all
 * groups; answers go back on the connection of their request. `accept` takes in those that others have
 * made. Owns its connections; `close` ends them all.
 */
export class NetworkTransport implements Transport, AsyncDisposable {
  readonly #context: TransportContext;
  readonly #links = new Map<string, OutgoingLink>();
  /** The same links by each peer met, to save the cutting of addresses. */
  readonly #linkOf = new Map<PeerId, OutgoingLink>();
  readonly #incoming = new Set<IncomingConnection>();
  readonly #returnPaths = new PairMap<IncomingConnection>();
  readonly #copies = new Set<SnapshotCopyClient>();
  readonly #touched = new Set<OutgoingLink | IncomingConnection>();
  #flushPlanned = false;
  #closed = false;

  constructor({ clock, logger, limits: given, secret, tls }: NetworkTransportOptions) {
    const traffic = new TrafficLog(clock, logger);
    const limits = { ...DEFAULT_TRANSPORT_LIMITS, ...given };
    const tooMuch = ({ remoteAddress = 'somebody' }: Socket): void => {
      const why = 'it held the most of too many unfinished frames';
      traffic.warn('denied', 'refused a connection', remoteAddress, why);
    };
    this.#context = {
      clock,
      limits,
      traffic,
      secret,
      tls,
      held: new HeldBytes(limits.unfinishedBytesMax, tooMuch),
      heldByStrangers: new HeldBytes(limits.strangersBytesMax, tooMuch),
      dialer: new Dialer(),
      registry: new Registry(() => {
        this.#greetAll();
      }),
      credentials: tls === undefined ? credentials.createInsecure() : new TlsCredentials(tls),
    };
  }

  get limits(): TransportLimits {
    return this.#context.limits;
  }

  /** For gRPC channels to other servers. */
  get credentials(): ChannelCredentials {
    return this.#context.credentials;
  }

  get secret(): SharedSecret | undefined {
    return this.#context.secret;
  }

  /** What happened on the wire since start, for metrics. */
  counts(): Readonly<Partial<Record<TrafficEvent, number>>> {
    return this.#context.traffic.counts();
  }

  register(
    local: {
      readonly group: string;
      readonly peer: PeerId;
      readonly announcement: PeerAnnouncement;
    },
    receiver: Receiver,
  ): () => void {
    return this.#context.registry.add({ ...local, receiver });
  }

  send(messages: readonly AddressedMessage[], atOnce = false): void {
    if (this.#closed) return;
    for (const message of messages) {
      const way = isResponse(message.message) ? this.#wayBack(message) : this.#linkTo(message);
      if (way === undefined) {
        this.#context.traffic.count('responsesDropped');
        continue;
      }
      way.push(message);
      this.#touched.add(way);
    }
    if (atOnce && this.#context.registry.size === 1) this.#flush();
    else this.#planFlush();
  }

  openCopy(from: {
    readonly group: string;
    readonly local: PeerId;
    readonly peer: PeerId;
    readonly copyId: string;
  }): SnapshotCopyClient {
    const { group, peer, copyId } = from;
    const client = new GrpcSnapshotCopyClient({
      group,
      peer,
      copyId,
      timeoutMs: this.#context.limits.copyTimeoutMs,
      clock: this.#context.clock,
      secret: this.#context.secret,
      credentials: this.#context.credentials,
      closed: () => {
        this.#copies.delete(client);
      },
    });
    this.#copies.add(client);
    return client;
  }

  /** Takes in a connection that another server has made. */
  accept(caller: Caller): void {
    if (this.#closed) {
      turnAway(caller.socket, 'the server is stopping', this.#context.clock);
      return;
    }
    const connection: IncomingConnection = new IncomingConnection(this.#context, caller, {
      // Strangers who never greet must not keep servers out.
      hasRoom: () =>
        [...this.#incoming].filter(({ isOpen }) => isOpen).length <
        this.#context.limits.incomingMax,
      received: (frame) => this.#receiveRequests(frame, connection),
      ended: () => {
        this.#incoming.delete(connection);
        for (const { group, from, to } of this.#returnPaths.deleteValue(connection)) {
          this.#context.registry.receiverOf(group, to)?.hungUp(from);
        }
      },
    });
    this.#incoming.add(connection);
  }

  /** The files that a node here offers under `copyId` to the machine `reader`. */
  findCopy(offer: {
    readonly group: string;
    readonly peer: PeerId;
    readonly copyId: string;
    readonly reader: string;
  }): SnapshotCopySource | undefined {
    const { group, peer, copyId, reader } = offer;
    return this.#context.registry.receiverOf(group, peer)?.openCopy(copyId, reader);
  }

  /** Ends all connections, sockets and timers; what is queued is dropped. */
  close(): Promise<void> {
    this.#closed = true;
    for (const link of this.#links.values()) link.close();
    for (const connection of [...this.#incoming]) connection.close();
    for (const copy of [...this.#copies]) copy.close();
    this.#links.clear();
    this.#linkOf.clear();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #linkTo({ message }: AddressedMessage): OutgoingLink {
    const met = this.#linkOf.get(message.to);
    if (met !== undefined) return met;
    const address = peerAddress(message.to);
    const link = this.#links.get(address) ?? this.#addLink(address, message.to);
    this.#linkOf.set(message.to, link);
    return link;
  }

  #addLink(address: string, peer: PeerId): OutgoingLink {
    if (this.#links.size >= this.#context.limits.linksMax) this.#closeOldestLink();
    const link = new OutgoingLink(this.#context, peer, (frame) => {
      this.#receiveAnswers(frame, address);
    });
    this.#links.set(address, link);
    return link;
  }

  #closeOldestLink(): void {
    const all = [...this.#links].sort(([, a], [, b]) => a.lastUsedAt - b.lastUsedAt);
    const [oldest] = all;
    if (oldest === undefined) return;
    oldest[1].close();
    this.#links.delete(oldest[0]);
    this.#linkOf.clear();
  }

  #wayBack({ group, message }: AddressedMessage): IncomingConnection | undefined {
    return this.#returnPaths.get({ group, from: message.to, to: message.from });
  }

  /**
   * Sends after the running callback, or, if that is one of a promise, after those of all promises that were
   * resolved; but before the loop looks at other sockets. Later would add latency, earlier would split what
   * belongs into one write.
   */
  #planFlush(): void {
    if (this.#flushPlanned) return;
    this.#flushPlanned = true;
    process.nextTick(() => {
      this.#flushPlanned = false;
      this.#flush();
    });
  }

  #flush(): void {
    const touched = [...this.#touched];
    this.#touched.clear();
    for (const way of touched) way.flush();
  }

  #receiveRequests(frame: ReceivedFrame, connection: IncomingConnection): RefusedNotice[] {
    const notices: RefusedNotice[] = [];
    for (const batch of frame.batches) {
      const { group, from, to } = batch.envelope;
      // Known before delivery: a receiver may answer within it.
      if (this.#context.registry.receiverOf(group, to) !== undefined) {
        this.#setReturnPath(batch.envelope, connection);
      }
      const refusal = this.#deliver(batch, 'request');
      if (refusal === undefined) continue;
      const { reason } = refusal;
      notices.push({ group, peer: to, ...refusal });
      const about = `${group} ${from}`;
      this.#context.traffic.warn('refusedByUs', 'refused messages of a peer', about, reason);
    }
    return notices;
  }

  #receiveAnswers(frame: ReceivedFrame, address: string): void {
    const { traffic, registry } = this.#context;
    for (const { group, peer, reason, lineage } of frame.refused) {
      // Whom it was meant for is not said: who holds another history knows by that.
      for (const receiver of registry.receiversOf(group)) receiver.refused({ reason, lineage });
      traffic.warn('refusedByPeer', 'a peer refused our messages', `${group} ${peer}`, reason);
    }
    for (const batch of frame.batches) {
      const refusal = this.#deliver(batch, 'response');
      if (refusal !== undefined) {
        traffic.warn('refusedByUs', 'refused answers of a peer', address, refusal.reason);
      }
    }
  }

  /** Hands a batch to its node; the reason of the first refusal, if any. */
  #deliver(
    { envelope, messages }: ReceivedBatch,
    expected: 'request' | 'response',
  ): Refusal | undefined {
    const { registry, traffic } = this.#context;
    const receiver = registry.receiverOf(envelope.group, envelope.to);
    if (receiver === undefined) return { reason: 'unknownGroup' };
    let refusal: Refusal | undefined;
    for (const message of messages) {
      if (isResponse(message.message) !== (expected === 'response')) {
        const { type } = message.message;
        traffic.warn('malformed', 'dropped a message sent the wrong way', envelope.from, type);
        continue;
      }
      traffic.count('messagesReceived');
      refusal ??= receiver.receive(message);
    }
    return refusal;
  }

  #setReturnPath(asked: Pair, connection: IncomingConnection): void {
    if (this.#returnPaths.get(asked) === connection) return;
    if (this.#returnPaths.size >= RETURN_PATHS_MAX) this.#returnPaths.clear();
    this.#returnPaths.set(asked, connection);
  }

  #greetAll(): void {
    for (const link of this.#links.values()) link.greet();
    for (const connection of this.#incoming) connection.greet();
  }
}
