import process from 'node:process';
import { credentials } from '@grpc/grpc-js';
import type { PeerId } from '../../../../common/model/ids.ts';
import { peerAddress } from '../../../../common/model/peer-id.ts';
import type { Clock } from '../../clock/clock.ts';
import type { Logger } from '../../../../common/logging/logger.ts';
import { RaftError } from '../../../../common/model/error.ts';
import { grpcErrorOf } from '../grpc-status.ts';
import { AddressBook } from './address-book.ts';
import { IncomingStream, type IncomingCall } from './incoming-stream.ts';
import { LeaderProbes } from './leader-probes.ts';
import { OutgoingLink } from './outgoing-link.ts';
import { PairMap, type Pair } from './pair-map.ts';
import { Registry } from './registry.ts';
import type { SharedSecret } from '../shared-secret.ts';
import { GrpcSnapshotCopyClient } from '../snapshot/copy-client.ts';
import { TlsCredentials } from '../../../../common/security/tls-credentials.ts';
import type { DialingTls } from '../../../../common/security/tls-dialing.ts';
import { TrafficLog, type TrafficEvent } from './traffic-log.ts';
import type { TransportContext } from './transport-context.ts';
import { DEFAULT_TRANSPORT_LIMITS, type TransportLimits } from './transport-limits.ts';
import type {
  LocalNode,
  CopyRequest,
  AddressedMessage,
  MessageRejection,
  Receiver,
  SnapshotCopyClient,
  SnapshotCopySource,
  Transport,
} from '../transport.ts';
import type { ReceivedBatch, ReceivedFrame, RejectionNotice } from '../codec/wire-frame.ts';
import { isResponse } from '../codec/wire.ts';
import { LogLimiter } from '../../../../common/logging/log-limiter.ts';
import { MemberChannels } from '../member-channels.ts';

/** Bounds the map from requests to their streams, because callers can claim any peer ID. */
const RETURN_PATHS_MAX = 4_096;

export type NetworkTransportOptions = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits?: Partial<TransportLimits>;
  /** The secret that is sent to other servers and required from them, if any. */
  readonly secret?: SharedSecret | undefined;
  /** TLS for outgoing connections. If absent, they are plaintext. */
  readonly tls?: DialingTls | undefined;
};

/**
 * Carries Raft messages over gRPC streams. All groups share one outgoing stream for each remote address,
 * and a response returns on the stream of its request. Serve `raftService(transport)` to receive
 * streams. `close` ends all of them.
 */
export class NetworkTransport implements Transport, AsyncDisposable {
  /** For the unexpected errors of calls that the transport serves. */
  readonly logger: LogLimiter;
  /** For other calls to members, with the same TLS and secret. They close with the transport. */
  readonly members: MemberChannels;
  readonly #context: TransportContext;
  readonly #links = new Map<string, OutgoingLink>();
  /** The links by peer ID, which avoids parsing the address for each message. */
  readonly #linkOf = new Map<PeerId, OutgoingLink>();
  readonly #incoming = new Set<IncomingStream>();
  readonly #returnPaths = new PairMap<IncomingStream>();
  readonly #copies = new Set<SnapshotCopyClient>();
  readonly #touched = new Set<OutgoingLink | IncomingStream>();
  readonly #probes: LeaderProbes;
  #isFlushScheduled = false;
  #closed = false;

  constructor({ clock, logger, limits: given, secret, tls }: NetworkTransportOptions) {
    this.logger = new LogLimiter(clock, logger);
    const traffic = new TrafficLog(clock, logger);
    const limits = { ...DEFAULT_TRANSPORT_LIMITS, ...given };
    this.#context = {
      clock,
      limits,
      traffic,
      secret,
      tls,
      addresses: new AddressBook(),
      registry: new Registry(() => {
        this.#sendHellos();
      }),
    };
    const security = tls === undefined ? credentials.createInsecure() : new TlsCredentials(tls);
    this.members = new MemberChannels(security, secret);
    this.#probes = new LeaderProbes(this.#context);
  }

  get limits(): TransportLimits {
    return this.#context.limits;
  }

  /** Returns the traffic counters since startup. */
  counts(): Readonly<Partial<Record<TrafficEvent, number>>> {
    return this.#context.traffic.counts();
  }

  register(local: LocalNode, receiver: Receiver): () => void {
    return this.#context.registry.add({ ...local, receiver });
  }

  send(messages: readonly AddressedMessage[], immediately = false): void {
    if (this.#closed) return;
    for (const message of messages) {
      const route = isResponse(message.message)
        ? this.#returnPathOf(message)
        : this.#linkTo(message);
      if (route === undefined) {
        this.#context.traffic.count('responsesDropped');
        continue;
      }
      route.push(message);
      this.#touched.add(route);
    }
    if (immediately && this.#context.registry.size === 1) this.#flush();
    else this.#scheduleFlush();
  }

  openCopy(request: CopyRequest): SnapshotCopyClient {
    const client = new GrpcSnapshotCopyClient({
      ...request,
      clock: this.#context.clock,
      members: this.members,
      timeoutMs: this.#context.limits.copyTimeoutMs,
      closed: () => {
        this.#copies.delete(client);
      },
    });
    this.#copies.add(client);
    return client;
  }

  /** Handles a StreamFrames call from another server. */
  accept(call: IncomingCall): void {
    if (this.#closed) {
      call.emit('error', grpcErrorOf(new RaftError('ESHUTDOWN', 'the server is stopping')));
      return;
    }
    const stream: IncomingStream = new IncomingStream(this.#context, call, {
      // Streams without a handshake do not count, or idle callers could lock members out.
      hasCapacity: () =>
        [...this.#incoming].filter(({ isOpen }) => isOpen).length <
        this.#context.limits.incomingMax,
      received: (frame) => this.#receiveRequests(frame, stream),
      ended: () => {
        this.#incoming.delete(stream);
        const pairs = this.#returnPaths.deleteValue(stream);
        if (this.#closed) return;
        for (const pair of pairs) {
          this.#probes.streamEnded(pair, () => this.#returnPaths.get(pair) !== undefined);
        }
      },
    });
    this.#incoming.add(stream);
  }

  /** Returns the snapshot that a local node offers to the host `reader` under `copyId`, if any. */
  findCopy(offer: {
    readonly group: string;
    readonly peer: PeerId;
    readonly copyId: string;
    readonly reader: string;
  }): SnapshotCopySource | undefined {
    const { group, peer, copyId, reader } = offer;
    return this.#context.registry.receiverOf(group, peer)?.openCopy(copyId, reader);
  }

  /** Ends all streams and timers. Messages that are waiting for a connection are dropped. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#probes.close();
    const closing = [...this.#links.values()].map((link) => link.close());
    for (const stream of [...this.#incoming]) stream.close();
    for (const copy of [...this.#copies]) copy.close();
    this.members[Symbol.dispose]();
    this.#links.clear();
    this.#linkOf.clear();
    // The process may exit next, and a leader's TimeoutNow must not be lost with it.
    await Promise.all(closing);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #linkTo({ message }: AddressedMessage): OutgoingLink {
    const known = this.#linkOf.get(message.to);
    if (known !== undefined) return known;
    const address = peerAddress(message.to);
    const link = this.#links.get(address) ?? this.#addLink(address, message.to);
    this.#linkOf.set(message.to, link);
    return link;
  }

  #addLink(address: string, peer: PeerId): OutgoingLink {
    if (this.#links.size >= this.#context.limits.linksMax) this.#closeOldestLink();
    const link = new OutgoingLink(this.#context, peer, (frame) => {
      this.#receiveResponses(frame, address);
    });
    this.#links.set(address, link);
    return link;
  }

  #closeOldestLink(): void {
    const all = [...this.#links].sort(([, a], [, b]) => a.lastUsedAt - b.lastUsedAt);
    const [oldest] = all;
    if (oldest === undefined) return;
    void oldest[1].close();
    this.#links.delete(oldest[0]);
    this.#linkOf.clear();
  }

  #returnPathOf({ group, message }: AddressedMessage): IncomingStream | undefined {
    return this.#returnPaths.get({ group, from: message.to, to: message.from });
  }

  /**
   * Flushes after the current callback and its microtasks, but before the event loop polls other
   * sockets. Flushing later would add latency; flushing earlier would split a batch.
   */
  #scheduleFlush(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    process.nextTick(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    const touched = [...this.#touched];
    this.#touched.clear();
    for (const route of touched) route.flush();
  }

  #receiveRequests(frame: ReceivedFrame, stream: IncomingStream): RejectionNotice[] {
    const notices: RejectionNotice[] = [];
    for (const batch of frame.batches) {
      const { group, from, to } = batch.envelope;
      // Set the return path first, because the receiver may respond synchronously.
      if (this.#context.registry.receiverOf(group, to) !== undefined) {
        this.#setReturnPath(batch.envelope, stream);
      }
      const rejection = this.#deliver(batch, 'request');
      if (rejection === undefined) continue;
      notices.push({ group, peer: to, ...rejection });
      const about = `${group} ${from}`;
      const why = rejectionText(rejection.reason, batch.envelope.lineage);
      this.#context.traffic.warn('rejectedByUs', 'rejected messages from a peer', about, why);
    }
    return notices;
  }

  #receiveResponses(frame: ReceivedFrame, address: string): void {
    const { traffic, registry } = this.#context;
    for (const { group, peer, reason, lineage } of frame.rejections) {
      // A rejection does not name the sender, so notify every local node of the group.
      for (const receiver of registry.receiversOf(group)) receiver.rejected({ reason, lineage });
      const why = rejectionText(reason, lineage);
      traffic.warn('rejectedByPeer', 'a peer rejected our messages', `${group} ${peer}`, why);
    }
    for (const batch of frame.batches) {
      const rejection = this.#deliver(batch, 'response');
      if (rejection !== undefined) {
        traffic.warn('rejectedByUs', 'rejected responses from a peer', address, rejection.reason);
      }
    }
  }

  /** Delivers a batch to its node and returns the first rejection, if any. */
  #deliver(
    { envelope, messages }: ReceivedBatch,
    expected: 'request' | 'response',
  ): MessageRejection | undefined {
    const { registry, traffic } = this.#context;
    const receiver = registry.receiverOf(envelope.group, envelope.to);
    if (receiver === undefined) {
      // A server stops its nodes before its port, and peers keep sending until the port closes.
      return registry.hasStopped(envelope.group, envelope.to)
        ? undefined
        : { reason: 'unknownGroup' };
    }
    let rejection: MessageRejection | undefined;
    for (const message of messages) {
      if (isResponse(message.message) !== (expected === 'response')) {
        const { type } = message.message;
        traffic.warn(
          'malformed',
          'dropped a message that was sent in the wrong direction',
          envelope.from,
          type,
        );
        continue;
      }
      traffic.count('messagesReceived');
      rejection ??= receiver.receive(message);
    }
    return rejection;
  }

  #setReturnPath(pair: Pair, stream: IncomingStream): void {
    if (this.#returnPaths.get(pair) === stream) return;
    if (this.#returnPaths.size >= RETURN_PATHS_MAX) this.#returnPaths.clear();
    this.#returnPaths.set(pair, stream);
  }

  #sendHellos(): void {
    for (const link of this.#links.values()) link.sendHello();
    for (const stream of this.#incoming) stream.sendHello();
  }
}

/** Explains a lineage mismatch, whose usual cause is a mistake during a restore. */
function rejectionText(reason: string, peerLineage: string | undefined): string {
  if (reason !== 'lineageMismatch') return reason;
  const cause =
    'one side predates a reset or restore, or the restore ID, backup or --conf differed';
  return `${reason}: the peer has lineage ${peerLineage ?? 'unknown'}; ${cause}`;
}
