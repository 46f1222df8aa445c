import { once } from 'node:events';
import type { Http2Session, ServerHttp2Stream } from 'node:http2';
import { createServer, type Server as Listener, type Socket } from 'node:net';
import type { ServiceDefinition, UntypedServiceImplementation } from '@grpc/grpc-js';
import { RaftError } from '../../proto/model/error.ts';
import type { Clock } from '../raft/node/clock.ts';
import { silentLogger, type Logger } from '../raft/node/logger.ts';
import { tellFirstByte } from './first-byte.ts';
import { HeldBytes } from './held-bytes.ts';
import { PLANES, type LastPlane, type Plane } from './caller-role.ts';
import { DEFAULT_GRPC_PORT_LIMITS, PlaneServer, type GrpcPortLimits } from './role-server.ts';
import { PeerStreams } from './peer-streams.ts';
import { systemErrorCode } from '../../proto/security/system-error.ts';
import { TlsEntrance, type ServerTls } from './tls-acceptor.ts';
import { TrafficLog } from '../raft/transport/peer/traffic-log.ts';
import type { UnaryHandlers } from './unary-calls.ts';
import { UnfinishedMessages } from './unfinished-messages.ts';

/** So that clients never keep the members of a group from each other. */
const CLIENTS_SHARE = 0.9;

export type GrpcPortOptions = {
  readonly clock: Clock;
  readonly logger?: Logger;
  readonly limits?: Partial<GrpcPortLimits>;
  /** Absent: everybody comes without TLS and finds all services. */
  readonly tls?: ServerTls | undefined;
};

/** The first byte of a TLS handshake; HTTP/2 begins with a letter. */
const HANDSHAKE = 22;

/**
 * One port for all gRPC services. With TLS, the certificate of a connection selects the grpc-js server
 * for its caller role, so calls need no further authorization check.
 */
export class GrpcPort {
  readonly #clock: Clock;
  readonly #traffic: TrafficLog;
  readonly #servers: ReadonlyMap<Plane, PlaneServer>;
  /** With more connections than these only peers are admitted. */
  readonly #clientsMax: number;
  readonly #listener: Listener;
  readonly #sockets = new Set<Socket>();

  constructor({ clock, logger = silentLogger, limits, tls }: GrpcPortOptions) {
    const all = { ...DEFAULT_GRPC_PORT_LIMITS, ...limits };
    this.#clock = clock;
    this.#traffic = new TrafficLog(clock, logger);
    const planes: readonly Plane[] = tls === undefined ? ['peer'] : PLANES;
    const newBudget = (): UnfinishedMessages =>
      new UnfinishedMessages(
        new HeldBytes<Http2Session>(all.unfinishedBytesMax, ({ socket }) => {
          this.#warn(socket.remoteAddress, 'it held the most of too many unfinished messages');
        }),
      );
    const ofPeers = newBudget();
    const ofOthers = newBudget();
    const peerStreams = new PeerStreams(newBudget());
    const serverOf = (plane: Plane): PlaneServer => {
      const unfinished = plane === 'peer' ? ofPeers : ofOthers;
      const onPeerStream = (stream: ServerHttp2Stream): void => {
        if (plane === 'peer') {
          peerStreams.watch(stream);
          return;
        }
        const caller = stream.session?.socket.remoteAddress ?? 'unknown';
        const reason = 'the certificate of the caller does not match --tls_peer_names';
        this.#traffic.warn('denied', 'rejected a peer stream', caller, reason);
      };
      return new PlaneServer(plane, { clock, limits: all, unfinished, onPeerStream });
    };
    this.#servers = new Map(planes.map((plane) => [plane, serverOf(plane)]));
    this.#clientsMax = Math.floor(all.connectionsMax * CLIENTS_SHARE);
    const take = this.#sorter(tls, all.handshakeTimeoutMs);
    this.#listener = createServer((socket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
      take(socket);
    });
    this.#listener.maxConnections = all.connectionsMax;
    this.#listener.on('drop', (caller) => {
      this.#warn(caller?.remoteAddress, `there are ${all.connectionsMax} connections already`);
    });
  }

  /**
   * Serves a service to everybody up to `lastPlane`, without TLS to all. Before `listen`. In the form
   * that packages want which bring services of their own.
   */
  addService(
    definition: ServiceDefinition,
    implementation: UntypedServiceImplementation,
    lastPlane: LastPlane = 'client',
  ): void {
    for (const server of this.#servers.values()) {
      server.addService({ definition, implementation, lastPlane });
    }
  }

  /** Gives unary calls of a service that was added for all clients a shorter way to the same handlers. */
  addUnaryCalls(definition: ServiceDefinition, handlers: UnaryHandlers): void {
    for (const server of this.#servers.values()) server.addUnaryCalls(definition, handlers);
  }

  /**
   * Begins to serve; resolves with the port.
   *
   * @throws RaftError EBUSY when the port is taken, EINVAL when the address cannot be used.
   */
  async listen(host: string, port: number): Promise<number> {
    this.#listener.listen(port, host);
    try {
      // Rejects with the error event if that comes first.
      await once(this.#listener, 'listening');
    } catch (error) {
      throw listenError(error, host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`);
    }
    const address = this.#listener.address();
    return typeof address === 'object' ? (address?.port ?? port) : port;
  }

  /**
   * Takes no new calls and waits for the running ones; what still runs after `graceMs` is ended.
   * Peer streams never end by themselves: close the transport first.
   */
  async close(graceMs: number): Promise<void> {
    const closed = this.#listener.listening ? once(this.#listener, 'close') : undefined;
    this.#listener.close();
    const late = Promise.withResolvers<undefined>();
    const cancel = this.#clock.after(graceMs, () => {
      late.resolve(undefined);
    });
    // An answer has left only when its connection has ended, not yet when its call has.
    const ended = Promise.all([
      ...[...this.#servers.values()].map((server) => server.drained()),
      closed,
    ]);
    await Promise.race([ended, late.promise]);
    cancel();
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  /** Finds out what is spoken on a new connection, and hands it on. */
  #sorter(tls: ServerTls | undefined, timeoutMs: number): (socket: Socket) => void {
    const entrance =
      tls &&
      new TlsEntrance(tls, timeoutMs, {
        admitted: (socket, plane) => {
          this.#admit(socket, plane);
        },
        refused: (socket, reason) => {
          this.#warn(socket.remoteAddress, reason);
        },
      });
    if (entrance !== undefined && tls?.mode === 'require') {
      return (socket) => {
        entrance.take(socket);
      };
    }
    return (socket) => {
      tellFirstByte(socket, { clock: this.#clock, timeoutMs }, (byte) => {
        if (entrance !== undefined && byte === HANDSHAKE) entrance.take(socket);
        else this.#admitPlain(socket, { isExpected: entrance === undefined });
      });
    };
  }

  /** Without TLS nothing but the secret tells callers apart. */
  #admitPlain(socket: Socket, { isExpected }: { readonly isExpected: boolean }): void {
    if (!isExpected) {
      const caller = socket.remoteAddress ?? 'somebody';
      const why = 'it would be refused if TLS were required';
      this.#traffic.warn('unencrypted', 'serves a connection without TLS', caller, why);
    }
    this.#admit(socket, 'peer');
  }

  /** Hands a connection to whoever serves its plane, if there is room for it. */
  #admit(socket: Socket, plane: Plane): void {
    if (plane === 'peer' || this.#sockets.size <= this.#clientsMax) {
      this.#servers.get(plane)?.take(socket);
      return;
    }
    const max = this.#clientsMax;
    this.#refuse(socket, `there are ${max} connections already, and the rest is for servers`);
  }

  #refuse(socket: Socket, reason: string): void {
    this.#warn(socket.remoteAddress, reason);
    socket.destroy();
  }

  #warn(address: string | undefined, reason: string): void {
    this.#traffic.warn('denied', 'refused a connection', address ?? 'somebody', reason);
  }
}

function listenError(error: unknown, address: string): RaftError {
  if (systemErrorCode(error) === 'EADDRINUSE') {
    const advice = 'stop the program that uses it or choose another port';
    return new RaftError('EBUSY', `cannot listen at ${address}: the port is in use; ${advice}`);
  }
  const reason = error instanceof Error ? error.message : String(error);
  return new RaftError('EINVAL', `cannot listen at ${address}: ${reason}`, { cause: error });
}
