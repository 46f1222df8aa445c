import { EventEmitter } from 'node:events';
import type { Http2Session, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import {
  logVerbosity,
  Server,
  ServerCredentials,
  setLogVerbosity,
  type ConnectionInjector,
  type ServiceDefinition,
} from '@grpc/grpc-js';
import { assert } from '../raft/core/assert.ts';
import type { Clock } from '../raft/node/clock.ts';
import { IdleSessions } from './idle-sessions.ts';
import { servedOn, type Plane, type ServiceForPlanes } from './caller-role.ts';
import { UnaryCalls, type UnaryHandlers } from './unary-calls.ts';
import type { UnfinishedMessages } from './unfinished-messages.ts';

/** Limits of a port. Durations are milliseconds and end in `Ms`. */
export type GrpcPortLimits = {
  /** Largest message taken in; peers send up to one frame or one large entry. */
  readonly receiveBytesMax: number;
  /** Largest message of those who are told apart from peers by their certificates. */
  readonly clientBytesMax: number;
  /** What all peers together, and all others together, may have sent of messages that are not whole yet. */
  readonly unfinishedBytesMax: number;
  readonly sendBytesMax: number;
  /** Headers of one call, as HTTP/2 counts them. */
  readonly headerBytesMax: number;
  /** Connections at once; more are closed as they come. The last tenth is for peers alone. */
  readonly connectionsMax: number;
  /** Calls at once on one connection. */
  readonly concurrentStreamsMax: number;
  /** A connection is probed after being quiet this long, so that vanished clients are noticed. */
  readonly keepaliveTimeMs: number;
  /** Longer than any stall of a loop that is still alive. */
  readonly keepaliveTimeoutMs: number;
  /** A connection that has had no call for this long is closed. */
  readonly idleMaxMs: number;
  /** For the first byte, and for a TLS handshake. */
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

/** How often a caller may give up all its calls in a row before it is taken for an attacker. */
const RESETS_PER_STREAM = 10;

type PlaneServerTools = {
  readonly clock: Clock;
  readonly limits: GrpcPortLimits;
  readonly unfinished: UnfinishedMessages;
};

/** The gRPC server for the callers of one plane. */
export class PlaneServer {
  readonly #plane: Plane;
  readonly #server: Server;
  readonly #injector: ConnectionInjector;
  readonly #unaryCalls = new UnaryCalls();

  constructor(plane: Plane, { clock, limits, unfinished }: PlaneServerTools) {
    this.#plane = plane;
    this.#server = createGrpcServer(limits, plane);
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    const idle = new IdleSessions(clock, limits.idleMaxMs);
    const http2 = http2ServerOf(this.#server);
    const [serve] = http2.listeners('stream');
    assert(serve !== undefined, 'grpc-js takes its calls elsewhere');
    http2.removeAllListeners('stream');
    http2.on('session', (session: Http2Session) => {
      idle.watch(session);
    });
    http2.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      // An error that nobody listens to would end the process.
      stream.on('error', () => undefined);
      // What is over before it is looked at would make grpc-js throw.
      if (stream.destroyed || stream.closed) return;
      idle.called(stream);
      if (this.#unaryCalls.take(stream, headers)) return;
      Reflect.apply(serve, http2, [stream, headers]);
      unfinished.watch(stream);
    });
  }

  addService(service: ServiceForPlanes): void {
    this.#server.addService(service.definition, servedOn(this.#plane, service));
  }

  addUnaryCalls(definition: ServiceDefinition, handlers: UnaryHandlers): void {
    if (this.#plane !== 'stranger') this.#unaryCalls.add(definition, handlers);
  }

  /** Serves a new connection. */
  take(socket: Socket): void {
    this.#injector.injectConnection(socket);
  }

  /** Takes no new calls; resolves when the running ones have ended. */
  drained(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.tryShutdown(() => {
        resolve();
      });
    });
  }
}

/** Of those who are told apart from peers by their certificates, and of peers. */
function largestMessage({ receiveBytesMax, clientBytesMax }: GrpcPortLimits, plane: Plane): number {
  return plane === 'peer' ? receiveBytesMax : clientBytesMax;
}

function createGrpcServer(limits: GrpcPortLimits, plane: Plane): Server {
  // grpc-js prints to standard error by itself what reaches us as errors anyway.
  setLogVerbosity(logVerbosity.NONE);
  const server = new Server({
    'grpc.max_receive_message_length': largestMessage(limits, plane),
    'grpc.max_send_message_length': limits.sendBytesMax,
    'grpc.max_concurrent_streams': limits.concurrentStreamsMax,
    'grpc.keepalive_time_ms': limits.keepaliveTimeMs,
    'grpc.keepalive_timeout_ms': limits.keepaliveTimeoutMs,
    'grpc.enable_channelz': 0,
  });
  // grpc-js has no options for these; what it hands to Node is a plain object with settings.
  const handed: unknown = Reflect.get(server, 'commonServerOptions');
  if (typeof handed === 'object' && handed !== null && 'settings' in handed) {
    Object.assign(handed, {
      settings: Object.assign({}, handed.settings, { maxHeaderListSize: limits.headerBytesMax }),
      // While the group elects, all calls of a client may be given up at once, and again with the next try.
      streamResetBurst: RESETS_PER_STREAM * limits.concurrentStreamsMax,
      streamResetRate: limits.concurrentStreamsMax,
    });
  }
  return server;
}

/** The one that the server has made for its injector; grpc-js has no other way to its streams. */
function http2ServerOf(server: Server): EventEmitter {
  const all: unknown = Reflect.get(server, 'http2Servers');
  const [first]: Iterable<unknown> = all instanceof Map ? all.keys() : [];
  assert(isEmitter(first), 'grpc-js keeps its HTTP/2 servers elsewhere');
  return first;
}

function isEmitter(value: unknown): value is EventEmitter {
  return value instanceof EventEmitter;
}
