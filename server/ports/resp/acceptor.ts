import type { Socket } from 'node:net';
import { PLAINTEXT_CALLER, type CallerIdentity } from '../tls/caller-role.ts';
import { TLS_HANDSHAKE, peek } from '../tls/peek.ts';
import type { HandshakeQueue } from '../tls/handshake-queue.ts';
import { TlsAcceptor, type AcceptorEvents, type ServerTls } from '../tls/tls-acceptor.ts';
import type { Clock } from '../../raft/index.ts';
import { error, type Reply } from './protocol/reply.ts';

const TLS_REQUIRED = error(
  'ERR this port requires TLS; use a rediss:// URL or --tls, with a password or a client certificate',
);
const NOT_A_CLIENT = 'the certificate does not match --tls-client-names of the server';

export type AcceptorOptions = Required<Pick<AcceptorEvents, 'queued'>> & {
  readonly tls: ServerTls | undefined;
  readonly clock: Clock;
  readonly queue: HandshakeQueue;
  /** The timeout for a connection's first byte and for its TLS handshake. */
  readonly timeoutMs: number;
  /** `socket` is the one that was passed to `accept`. With TLS, `stream` is a layer above it. */
  readonly admitted: (stream: Socket, socket: Socket, caller: CallerIdentity) => void;
  /** If there is a reply, the callee must send it and close `stream`. */
  readonly denied: (stream: Socket, reason: string, reply?: Reply) => void;
  /** Called before `admitted` for a plaintext connection in the mode `prefer`. */
  readonly unencrypted: (socket: Socket) => void;
  /** Called when a client has begun its handshake. `start` queues the server's response. */
  readonly schedule: (socket: Socket, start: () => void) => void;
};

/** Returns a function that applies the TLS rules of the gRPC counter service to a new connection. */
export function createAcceptor(options: AcceptorOptions): (socket: Socket) => void {
  const { tls, clock, queue, timeoutMs, admitted, denied, queued, unencrypted, schedule } = options;
  if (tls === undefined) {
    return (socket) => {
      admitted(socket, socket, PLAINTEXT_CALLER);
    };
  }
  const handshakes = new TlsAcceptor(
    tls,
    // ioredis, node-redis and valkey-cli send no host name unless they are told to.
    { clock, queue, timeoutMs, isPublicByDefault: true },
    {
      admitted: (stream, caller, socket) => {
        stream.allowHalfOpen = true;
        if (caller.role === 'unknown')
          denied(stream, NOT_A_CLIENT, error(`NOPERM ${NOT_A_CLIENT}`));
        else admitted(stream, socket, caller);
      },
      rejected: denied,
      queued,
    },
  );
  return (socket) => {
    peek(socket, 1, options, ([byte]) => {
      if (byte === TLS_HANDSHAKE) {
        // Otherwise a caller that leaves during the handshake keeps its slot until the timeout.
        socket.allowHalfOpen = false;
        schedule(socket, () => {
          handshakes.accept(socket);
        });
      } else if (tls.mode === 'require') {
        denied(socket, 'it does not use TLS', TLS_REQUIRED);
      } else {
        unencrypted(socket);
        admitted(socket, socket, PLAINTEXT_CALLER);
      }
    });
  };
}
