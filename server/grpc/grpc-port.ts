import { once } from 'node:events';
import type { Http2Session, ServerHttp2Stream } from 'node:http2';
import { createServer, type Server as Listener, type Socket } from 'node:net';
import type { ServiceDefinition, StatusObject, UntypedServiceImplementation } from '@grpc/grpc-js';
import { RaftError, systemErrorCode, messageOf } from '../../proto/model/error.ts';
import type { Clock } from '../raft/node/clock.ts';
import { silentLogger, type Logger } from '../raft/node/logger.ts';
import { grpcErrorOf } from '../raft/transport/grpc-status.ts';
import { Connections, kindOfCall } from './connections.ts';
import { DescriptorBudget } from './descriptors.ts';
import { TLS_HANDSHAKE, peekFirstByte } from './first-byte.ts';
import { HeldBytes } from './held-bytes.ts';
import { CALLER_ROLES, type RequiredRole, type CallerRole } from './caller-role.ts';
import { DEFAULT_GRPC_PORT_LIMITS, RoleServer, type GrpcPortLimits } from './role-server.ts';
import { PeerStreams } from './peer-streams.ts';
import { TlsAcceptor, type ServerTls } from './tls-acceptor.ts';
import { TrafficLog } from '../raft/transport/peer/traffic-log.ts';
import type { UnaryHandlers } from './unary-calls.ts';
import { UnfinishedMessages } from './unfinished-messages.ts';

/** How often the port checks whether it holds descriptors that the process needs elsewhere. */
const TRIM_INTERVAL_MS = 1_000;

export type GrpcPortOptions = {
  readonly clock: Clock;
  readonly logger?: Logger;
  readonly limits?: Partial<GrpcPortLimits>;
  /** If absent, connections are plaintext and every caller may use every service. */
  readonly tls?: ServerTls | undefined;
  /** Called for each connection that a connection limit closes or rejects. */
  readonly onConnectionLimit?: (reason: string) => void;
  /** Returns the status for the calls of a client above the limit. Default: EAGAIN. */
  readonly limitStatus?: (reason: string) => StatusObject;
};

/**
 * One port for all gRPC services. With TLS, the certificate of a connection selects the grpc-js server
 * for its caller role, so calls need no further authorization check.
 */
export class GrpcPort {
  readonly #clock: Clock;
  readonly #traffic: TrafficLog;
  readonly #servers: ReadonlyMap<CallerRole, RoleServer>;
  readonly #limitStatus: (reason: string) => StatusObject;
  readonly #listener: Listener;
  readonly #connections: Connections;
  #cancelTrim: () => void = () => undefined;
  #connectionsClosed: Promise<unknown> | undefined;

  constructor(options: GrpcPortOptions) {
    const { clock, logger = silentLogger, limits, tls } = options;
    const all = { ...DEFAULT_GRPC_PORT_LIMITS, ...limits };
    this.#clock = clock;
    this.#traffic = new TrafficLog(clock, logger);
    const roles: readonly CallerRole[] = tls === undefined ? ['peer'] : CALLER_ROLES;
    const newBudget = (): UnfinishedMessages =>
      new UnfinishedMessages(
        new HeldBytes<Http2Session>(all.unfinishedBytesMax, ({ socket }) => {
          this.#warn(
            socket.remoteAddress,
            'too many bytes of unfinished messages are buffered, and this connection had the most',
          );
        }),
      );
    const ofPeers = newBudget();
    const ofOthers = newBudget();
    const peerStreams = new PeerStreams(newBudget());
    const serverOf = (role: CallerRole): RoleServer => {
      const unfinished = role === 'peer' ? ofPeers : ofOthers;
      const onPeerStream = (stream: ServerHttp2Stream): void => {
        if (role === 'peer') {
          peerStreams.watch(stream);
          return;
        }
        const caller = stream.session?.socket.remoteAddress ?? 'unknown';
        const reason = 'the certificate of the caller does not match --tls_peer_names';
        this.#traffic.warn('denied', 'rejected a peer stream', caller, reason);
      };
      return new RoleServer(role, { clock, limits: all, unfinished, onPeerStream });
    };
    this.#servers = new Map(roles.map((role) => [role, serverOf(role)]));
    this.#limitStatus =
      options.limitStatus ?? ((text) => grpcErrorOf(new RaftError('EAGAIN', text)));
    const descriptors = new DescriptorBudget(clock);
    this.#connections = new Connections({
      connectionsMax: all.connectionsMax,
      affordable: (open) => descriptors.connectionsMax(open),
      onLimit: (socket, reason) => {
        this.#warn(socket.remoteAddress, reason);
        options.onConnectionLimit?.(reason);
      },
    });
    const handleConnection = this.#connectionHandler(tls, all.handshakeTimeoutMs);
    this.#listener = createServer((socket) => {
      if (this.#connections.add(socket)) handleConnection(socket);
    });
  }

  /**
   * Adds a service for callers with at least `requiredRole`; without TLS, for all callers. Call it
   * before `listen`. The signature matches grpc-js, so that health and reflection can register.
   */
  addService(
    definition: ServiceDefinition,
    implementation: UntypedServiceImplementation,
    requiredRole: RequiredRole = 'client',
  ): void {
    for (const server of this.#servers.values()) {
      server.addService({ definition, implementation, requiredRole });
    }
  }

  /** Registers the unary fast path for a service that is open to all clients. */
  addUnaryCalls(definition: ServiceDefinition, handlers: UnaryHandlers): void {
    for (const server of this.#servers.values()) server.addUnaryCalls(definition, handlers);
  }

  /**
   * Starts to listen and resolves with the port number.
   *
   * @throws RaftError EBUSY if the port is in use; EINVAL if the address cannot be used.
   */
  async listen(host: string, port: number): Promise<number> {
    // Without a host, Node.js listens on :: and falls back to 0.0.0.0 if IPv6 is disabled.
    this.#listener.listen(port, host === '::' ? undefined : host);
    try {
      // `once` rejects if the listener emits an error first.
      await once(this.#listener, 'listening');
    } catch (error) {
      throw listenError(error, host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`);
    }
    this.#listener.on('error', (error) => {
      this.#warn(undefined, error.message);
    });
    this.#trimPeriodically();
    const address = this.#listener.address();
    return typeof address === 'object' ? (address?.port ?? port) : port;
  }

  /** Tells the clients of the counter service to reconnect (GOAWAY). Their calls continue. */
  dismissClients(): void {
    for (const server of this.#servers.values()) server.dismissClients();
  }

  /** Stops accepting connections. Existing ones continue. Idempotent. */
  stopListening(): void {
    if (!this.#listener.listening) return;
    this.#cancelTrim();
    this.#connectionsClosed = once(this.#listener, 'close');
    this.#listener.close();
  }

  /**
   * Stops accepting calls and waits up to `graceMs` for running calls before closing their
   * connections. Close the transport first, because peer streams do not end by themselves.
   */
  async close(graceMs: number): Promise<void> {
    this.stopListening();
    const closed = this.#connectionsClosed;
    const late = Promise.withResolvers<undefined>();
    const cancel = this.#clock.after(graceMs, () => {
      late.resolve(undefined);
    });
    // Wait for the connections too: a finished call's response may still be buffered.
    const ended = Promise.all([
      ...[...this.#servers.values()].map((server) => server.drained()),
      closed,
    ]);
    await Promise.race([ended, late.promise]);
    cancel();
    this.#connections.closeAll();
    await closed;
  }

  #trimPeriodically(): void {
    this.#cancelTrim = this.#clock.after(TRIM_INTERVAL_MS, () => {
      this.#connections.trim();
      this.#trimPeriodically();
    });
  }

  /** Returns the connection handler, which detects TLS or plaintext as the mode requires. */
  #connectionHandler(tls: ServerTls | undefined, timeoutMs: number): (socket: Socket) => void {
    const handshake = { timeoutMs, protocol: 'h2' };
    const acceptor =
      tls &&
      new TlsAcceptor(tls, handshake, {
        admitted: (socket, role, connection) => {
          if (role === 'peer') this.#connections.identify(connection, 'peer');
          this.#admit(socket, role, connection);
        },
        rejected: (socket, reason) => {
          this.#warn(socket.remoteAddress, reason);
        },
      });
    if (acceptor !== undefined && tls?.mode === 'require') {
      return (socket) => {
        acceptor.accept(socket);
      };
    }
    return (socket) => {
      peekFirstByte(socket, { clock: this.#clock, timeoutMs }, (byte) => {
        if (acceptor !== undefined && byte === TLS_HANDSHAKE) acceptor.accept(socket);
        else this.#admitPlain(socket, { isExpected: acceptor === undefined });
      });
    };
  }

  /** A plaintext caller gets the peer role; only the shared secret restricts it. */
  #admitPlain(socket: Socket, { isExpected }: { readonly isExpected: boolean }): void {
    if (!isExpected) {
      const caller = socket.remoteAddress ?? 'unknown';
      const why = 'it would be rejected with --tls_mode=require';
      this.#traffic.warn('unencrypted', 'accepted a connection without TLS', caller, why);
    }
    this.#admit(socket, 'peer', socket);
  }

  /** Passes `socket` to the server for its role. With TLS, it is a layer above `connection`. */
  #admit(socket: Socket, role: CallerRole, connection: Socket): void {
    let isClient = false;
    this.#servers.get(role)?.accept(socket, (path) => {
      if (isClient) return undefined;
      const kind = kindOfCall(role, path);
      const rejection = this.#connections.identify(connection, kind);
      if (rejection !== undefined) return this.#limitStatus(rejection);
      isClient = kind === 'client';
      return undefined;
    });
  }

  #warn(address: string | undefined, reason: string): void {
    this.#traffic.warn('denied', 'rejected a connection', address ?? 'unknown', reason);
  }
}

function listenError(error: unknown, address: string): RaftError {
  if (systemErrorCode(error) === 'EADDRINUSE') {
    const advice = 'stop the program that uses it or choose another port';
    return new RaftError('EBUSY', `cannot listen at ${address}: the port is in use; ${advice}`);
  }
  const reason = messageOf(error);
  return new RaftError('EINVAL', `cannot listen at ${address}: ${reason}`, { cause: error });
}
