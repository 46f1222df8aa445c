import { Incarnation, Lineage, LogIndex, Term, type PeerId } from '../../../common/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import { parsePeerId } from '../../../common/model/peer-id.ts';
import { systemClock, type Clock } from '../../../server/raft/clock/clock.ts';
import type { Logger } from '../../../common/logging/logger.ts';
import { METHOD_RULES } from '../../../server/ports/grpc/listener/method-rules.ts';
import { GrpcPort } from '../../../server/ports/grpc/listener/grpc-port.ts';
import { NetworkTransport } from '../../../server/raft/transport/peer/network-transport.ts';
import { RAFT_SERVICE, raftService } from '../../../server/raft/transport/raft-service.ts';
import type { SharedSecret } from '../../../server/raft/transport/shared-secret.ts';
import type { ServerTls } from '../../../server/ports/tls/tls-acceptor.ts';
import type { TransportLimits } from '../../../server/raft/transport/peer/transport-limits.ts';
import type {
  AddressedMessage,
  PeerAnnouncement,
  RejectionReason,
  MessageRejection,
  Receiver,
  SnapshotCopySource,
} from '../../../server/raft/transport/transport.ts';
import { dialingTls } from '../../../server/config/credentials.ts';
import { leasePort } from '../network/port-lease.ts';
import { IDLE_HEARTBEAT_FIELDS } from './core-cluster.ts';
import { until } from '../../../scripts/until.ts';

/** Parses a peer id into its canonical form; throws if it is invalid. */
export function peerId(text: string): PeerId {
  const parsed = parsePeerId(text);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.peer;
}

/** A receiver that records every call from the transport. */
export class RecordingReceiver implements Receiver {
  readonly messages: AddressedMessage[] = [];
  readonly unreachablePeers: PeerId[] = [];
  readonly disconnectedPeers: PeerId[] = [];
  readonly announcements: { readonly peer: PeerId; readonly announcement: PeerAnnouncement }[] = [];
  readonly copies = new Map<string, SnapshotCopySource>();
  /** While set, all messages are rejected with this reason. */
  rejection: RejectionReason | undefined;
  /** The lineage that is reported with a rejection. */
  lineage: Lineage | undefined;
  /** Called with each accepted message. */
  onMessage: (message: AddressedMessage) => void = () => undefined;

  isFollower = true;
  readonly rejections: MessageRejection[] = [];

  receive(message: AddressedMessage): MessageRejection | undefined {
    if (this.rejection !== undefined) return { reason: this.rejection, lineage: this.lineage };
    this.messages.push(message);
    this.onMessage(message);
    return undefined;
  }

  rejected(rejection: MessageRejection): void {
    this.rejections.push(rejection);
  }

  unreachable(peer: PeerId): void {
    this.unreachablePeers.push(peer);
  }

  follows(): boolean {
    return this.isFollower;
  }

  disconnected(peer: PeerId): void {
    this.disconnectedPeers.push(peer);
  }

  announced(peer: PeerId, announcement: PeerAnnouncement): void {
    this.announcements.push({ peer, announcement });
  }

  openCopy(copyId: string): SnapshotCopySource | undefined {
    return this.copies.get(copyId);
  }
}

/** Collects log lines as `level message reason`. */
export class RecordingLogger implements Logger {
  readonly lines: string[] = [];

  debug(): void {
    // Debug lines are not recorded.
  }

  info(message: string): void {
    this.lines.push(`info ${message}`);
  }

  warn(message: string, fields: Readonly<Record<string, unknown>> = {}): void {
    this.lines.push(`warn ${message}: ${String(fields['reason'])}`);
  }

  error(message: string): void {
    this.lines.push(`error ${message}`);
  }
}

type HostOptions = {
  /** Leased by default. It also determines the peer id, unless `peer` names a proxy. */
  readonly port?: number;
  readonly peer?: PeerId;
  readonly limits?: Partial<TransportLimits>;
  readonly formatVersions?: readonly [number, number];
  readonly secret?: SharedSecret;
  readonly tls?: ServerTls;
  readonly clock?: Clock;
};

/** A real transport and gRPC server with one recording node in group `g`. */
export class TransportHost implements AsyncDisposable {
  readonly port: number;
  readonly peer: PeerId;
  readonly receiver = new RecordingReceiver();
  readonly logger = new RecordingLogger();
  readonly transport: NetworkTransport;
  /** Unregisters the node, and leaves the port open. */
  readonly stopNode: () => void;
  readonly #listener: GrpcPort;

  private constructor(options: HostOptions) {
    const {
      port = leasePort(),
      limits = {},
      formatVersions = [1, 1],
      secret,
      clock = systemClock,
      tls,
    } = options;
    this.port = port;
    this.peer = options.peer ?? peerId(`127.0.0.1:${port}`);
    const { logger } = this;
    const dialing = dialingTls(tls);
    this.transport = new NetworkTransport({ clock, logger, limits, secret, tls: dialing });
    this.#listener = new GrpcPort({ clock: systemClock, logger, tls, secret });
    this.#listener.addService(RAFT_SERVICE, raftService(this.transport), METHOD_RULES.raft);
    const [formatVersionMin, formatVersionMax] = formatVersions;
    const incarnation = Incarnation(`disk-${port}`);
    const announcement = { incarnation, formatVersionMin, formatVersionMax };
    this.stopNode = this.transport.register(
      { group: 'g', peer: this.peer, announcement },
      this.receiver,
    );
  }

  static async start(options: HostOptions = {}): Promise<TransportHost> {
    const host = new TransportHost(options);
    await host.#listener.listen('127.0.0.1', host.port);
    return host;
  }

  send(...messages: readonly Message[]): void {
    this.transport.send(messages.map((message) => addressed(message)));
  }

  /** Stops without draining connections, like a killed process. */
  async kill(): Promise<void> {
    await this.#listener.close(0);
    await this.transport.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.transport.close();
    await this.#listener.close(2_000);
  }
}

export function addressed(message: Message, group = 'g'): AddressedMessage {
  return { group, clusterId: 'c', lineage: Lineage('l1'), message };
}

function endsOf(from: PeerId, to: PeerId) {
  const fromIncarnation = Incarnation(`disk of ${from}`);
  return { term: Term(3), from, fromIncarnation, to, toIncarnation: undefined };
}

export function heartbeat(from: PeerId, to: PeerId, round = 1): Message {
  const fields = { commitIndex: LogIndex(0), commitTerm: Term(0), round, transferId: 0 };
  return { type: 'heartbeatRequest', ...endsOf(from, to), ...fields };
}

export function heartbeatResponse(from: PeerId, to: PeerId, round = 1): Message {
  const fields = { ...IDLE_HEARTBEAT_FIELDS, round };
  return { type: 'heartbeatResponse', ...endsOf(from, to), ...fields };
}

/** Returns an append request with one DATA entry of `bytes` bytes. */
export function append(from: PeerId, to: PeerId, index: number, bytes: number): Message {
  const id = { term: Term(3), index: LogIndex(index) };
  return {
    type: 'appendRequest',
    ...endsOf(from, to),
    previous: { term: Term(3), index: LogIndex(index - 1) },
    commitIndex: LogIndex(0),
    entries: [{ kind: 'data', id, data: new Uint8Array(bytes).fill(index) }],
  };
}

/** Returns the rounds of the received heartbeat requests and responses. */
export function rounds({ messages }: RecordingReceiver): number[] {
  return messages.flatMap(({ message }) =>
    message.type === 'heartbeatRequest' || message.type === 'heartbeatResponse'
      ? [message.round]
      : [],
  );
}

/** Sends heartbeats, as a leader does, until `condition` holds. */
export async function heartbeatUntil(
  sender: TransportHost,
  target: TransportHost['peer'],
  condition: () => boolean,
): Promise<void> {
  let round = 0;
  await until(() => {
    if (condition()) return true;
    sender.send(heartbeat(sender.peer, target, ++round));
    return false;
  }, 'the expected effect of the heartbeats');
}
