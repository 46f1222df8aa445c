import type { Http2Session, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import {
  logVerbosity,
  Server,
  ServerCredentials,
  setLogVerbosity,
  type ConnectionInjector,
  type ServiceDefinition,
  type StatusObject,
} from '@grpc/grpc-js';
import { ForwardingServiceService } from '../../proto/gen/atomic/v1/forwarding.ts';
import type { Clock } from '../raft/node/clock.ts';
import { STREAM_FRAMES } from '../raft/transport/peer/frame-stream.ts';
import { ClientSessions } from './client-sessions.ts';
import { addHttp2Options, detachHttp2Server } from './grpc-internals.ts';
import { IdleSessions } from './idle-sessions.ts';
import { handlersFor, type CallerRole, type RestrictedService } from './caller-role.ts';
import { withLimitedTimeout } from './timeout-header.ts';
import { trailersOf } from './unary-call.ts';
import { UnaryCalls, type UnaryHandlers } from './unary-calls.ts';
import type { UnfinishedMessages } from './unfinished-messages.ts';

/** The limits of a gRPC port. Names that end in `Ms` are in milliseconds. */
export type GrpcPortLimits = {
  /** The maximum message size for peers, and for all callers without TLS. */
  readonly receiveBytesMax: number;
  /** The maximum message size for callers whose certificate is not a peer's. */
  readonly clientBytesMax: number;
  /**
   * The budget for partly received messages. Peer streams, other peer calls and other callers each
   * have their own.
   */
  readonly unfinishedBytesMax: number;
  readonly sendBytesMax: number;
  /** The maximum HTTP/2 header list size of one call. */
  readonly headerBytesMax: number;
  /** The maximum number of connections. The last tenth is reserved for peers and administrators. */
  readonly connectionsMax: number;
  /** The maximum number of concurrent calls per connection. */
  readonly concurrentStreamsMax: number;
  /** The interval of keepalive pings, which detect clients that have disappeared. */
  readonly keepaliveTimeMs: number;
  /** The timeout for a keepalive ping. It must exceed any event loop stall of a live process. */
  readonly keepaliveTimeoutMs: number;
  /** A connection that has had no call for this long is closed. */
  readonly idleMaxMs: number;
  /** The timeout for a connection's first byte and for its TLS handshake. */
  readonly handshakeTimeoutMs: number;
};

export const DEFAULT_GRPC_PORT_LIMITS: GrpcPortLimits = {
  receiveBytesMax: 16_777_216,
  clientBytesMax: 4_194_304,
  unfinishedBytesMax: 134_217_728,
  sendBytesMax: 16_777_216,
  headerBytesMax: 8_192,
  connectionsMax: 10_000,
  concurrentStreamsMax: 1_000,
  keepaliveTimeMs: 20_000,
  keepaliveTimeoutMs: 20_000,
  idleMaxMs: 1_800_000,
  handshakeTimeoutMs: 10_000,
};

/** How often in a row a caller may cancel all its calls before its connection is closed. */
const RESETS_PER_STREAM = 10;

const PEER_STREAM_PATHS: ReadonlySet<string | undefined> = new Set([
  STREAM_FRAMES.path,
  ForwardingServiceService.forward.path,
]);

/** Called for each call on a connection. Returns a status to reject it and close the connection. */
export type CallGate = (path: string) => StatusObject | undefined;

type RoleServerDependencies = {
  readonly clock: Clock;
  readonly limits: GrpcPortLimits;
  readonly unfinished: UnfinishedMessages;
  /** Called for each StreamFrames or Forward call, after grpc-js has received it. */
  readonly onPeerStream: (stream: ServerHttp2Stream) => void;
};

/** The grpc-js server for the callers with one role. */
export class RoleServer {
  readonly #role: CallerRole;
  readonly #server: Server;
  readonly #injector: ConnectionInjector;
  readonly #clients = new ClientSessions();
  readonly #unaryCalls = new UnaryCalls();
  readonly #gates = new WeakMap<Http2Session, CallGate>();
  /** The gate of the connection that `accept` is passing to the HTTP/2 server. */
  #accepting: CallGate | undefined;

  constructor(
    role: CallerRole,
    { clock, limits, unfinished, onPeerStream }: RoleServerDependencies,
  ) {
    this.#role = role;
    this.#server = createGrpcServer(limits, role);
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    const idle = new IdleSessions(clock, limits.idleMaxMs);
    const { http2, serve } = detachHttp2Server(this.#server);
    http2.on('session', (session: Http2Session) => {
      idle.watch(session);
      if (this.#accepting !== undefined) this.#gates.set(session, this.#accepting);
    });
    http2.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      // An unhandled error event would crash the process.
      stream.on('error', () => undefined);
      if (stream.destroyed || stream.closed) return;
      if (!this.#passesGate(stream, headers[':path'] ?? '')) return;
      idle.called(stream);
      this.#clients.called(stream, headers[':path']);
      this.#unaryCalls.handle(stream, headers, () => {
        // grpc-js throws if it receives a stream that is already closed.
        if (stream.destroyed || stream.closed) return;
        serve(stream, withLimitedTimeout(headers));
        if (PEER_STREAM_PATHS.has(headers[':path'])) onPeerStream(stream);
        else unfinished.watch(stream);
      });
    });
  }

  addService(service: RestrictedService): void {
    this.#server.addService(service.definition, handlersFor(this.#role, service));
  }

  addUnaryCalls(definition: ServiceDefinition, handlers: UnaryHandlers): void {
    if (this.#role !== 'unknown') this.#unaryCalls.add(definition, handlers);
  }

  /** Serves a new connection. */
  accept(socket: Socket, gate: CallGate): void {
    // The HTTP/2 server emits the session synchronously.
    this.#accepting = gate;
    this.#injector.injectConnection(socket);
    this.#accepting = undefined;
  }

  /** Sends GOAWAY on the connections that have carried counter calls. */
  dismissClients(): void {
    this.#clients.goAway();
  }

  /** Stops accepting calls and resolves when the running ones have ended. */
  drained(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.tryShutdown(() => {
        resolve();
      });
    });
  }

  #passesGate(stream: ServerHttp2Stream, path: string): boolean {
    const { session } = stream;
    const rejection = session && this.#gates.get(session)?.(path);
    if (rejection === undefined) return true;
    stream.respond(trailersOf(rejection), { endStream: true });
    session?.close();
    return false;
  }
}

function createGrpcServer(limits: GrpcPortLimits, role: CallerRole): Server {
  // grpc-js prints to standard error by itself what reaches us as errors anyway.
  setLogVerbosity(logVerbosity.NONE);
  const server = new Server({
    'grpc.max_receive_message_length':
      role === 'peer' ? limits.receiveBytesMax : limits.clientBytesMax,
    'grpc.max_send_message_length': limits.sendBytesMax,
    'grpc.max_concurrent_streams': limits.concurrentStreamsMax,
    'grpc.keepalive_time_ms': limits.keepaliveTimeMs,
    'grpc.keepalive_timeout_ms': limits.keepaliveTimeoutMs,
    'grpc.enable_channelz': 0,
  });
  addHttp2Options(server, {
    settings: { maxHeaderListSize: limits.headerBytesMax },
    // During an election a client may cancel all of its calls at once, and again after each retry.
    streamResetBurst: RESETS_PER_STREAM * limits.concurrentStreamsMax,
    streamResetRate: limits.concurrentStreamsMax,
  });
  return server;
}
