import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { namesIn } from '../../../common/security/name-rule.ts';
import type { Clock } from '../../raft/clock/clock.ts';
import { parseClientHello, RECORD_BYTES } from './client-hello.ts';
import type { HandshakeQueue } from './handshake-queue.ts';
import { peek, TLS_HANDSHAKE } from './peek.ts';
import { SOCKET_BUFFER_BYTES } from '../resources/connections.ts';
import { PASSWORD_CALLER, roleOf, type CallerIdentity, type RoleRules } from './caller-role.ts';
import type { TlsIdentity, TlsSource } from '../../../common/security/tls-identity.ts';
import { systemErrorCode } from '../../../common/model/error.ts';
import { shortened } from '../../../common/text/shortened.ts';

const NAME_LENGTH_MAX = 256;

/** A server's TLS settings for incoming and outgoing connections. */
export type ServerTls = {
  /** `currentPublic` returns the certificate for clients that dial one of its names, if any. */
  readonly identity: TlsSource & { currentPublic?(): TlsIdentity | undefined };
  readonly rules: RoleRules;
  /** `prefer` also allows plaintext, for migrating a running cluster to TLS. */
  readonly mode: 'prefer' | 'require';
  /** Admits callers without a certificate, who then need a password. */
  readonly isCertificateOptional?: boolean;
};

type HandshakeOptions = {
  readonly clock: Pick<Clock, 'after'>;
  readonly queue: HandshakeQueue;
  /** For the ClientHello, and for the rest of the handshake. The wait in the queue does not count. */
  readonly timeoutMs: number;
  /** The protocol to negotiate with ALPN. If absent, a client's offer is ignored. */
  readonly protocol?: string;
  /** Presents the public certificate, if there is one, to callers that send no host name. */
  readonly isPublicByDefault?: boolean;
};

export type AcceptorEvents = {
  /** `connection` is the socket that was passed to `accept`. */
  readonly admitted: (socket: TLSSocket, caller: CallerIdentity, connection: Socket) => void;
  readonly rejected: (socket: Socket, reason: string) => void;
  /** Called when a handshake begins to wait. The function that it returns is called at its start. */
  readonly queued?: (socket: Socket) => () => void;
};

/**
 * Performs the TLS handshake with the active certificate and determines the caller's role.
 * Established connections are not affected by a certificate rotation.
 */
export class TlsAcceptor {
  readonly #tls: ServerTls;
  readonly #events: AcceptorEvents;
  readonly #handshake: HandshakeOptions;
  /** The servers by the certificate that they present, with the CAs that they were created for. */
  readonly #servers = new WeakMap<TlsIdentity, { readonly server: Server; readonly ca: string }>();
  /** The connections by their endpoints, because a TLS socket does not expose the one below it. */
  readonly #connections = new Map<string, Socket>();

  constructor(tls: ServerTls, handshake: HandshakeOptions, events: AcceptorEvents) {
    this.#tls = tls;
    this.#handshake = handshake;
    this.#events = events;
  }

  /** Queues the handshake of a new connection, once the caller has begun it. */
  accept(socket: Socket): void {
    // Node's SNICallback does not see ALPN, and may keep the first certificate if its key has
    // another type.
    peek(socket, RECORD_BYTES.header, this.#handshake, (header) => {
      const length = header[0] === TLS_HANDSHAKE ? header.readUInt16BE(3) : 0;
      const end = RECORD_BYTES.header + Math.min(length, RECORD_BYTES.contentMax);
      peek(socket, end, this.#handshake, (bytes) => {
        const { claim, publicName } = parseClientHello(bytes.subarray(0, end));
        const onStart = this.#events.queued?.(socket);
        this.#handshake.queue.add(socket, claim, () => {
          onStart?.();
          this.#start(socket, this.#identityFor(publicName));
        });
      });
    });
  }

  #identityFor(name: string | undefined): TlsIdentity {
    const { identity } = this.#tls;
    const forClients = identity.currentPublic?.();
    if (forClients === undefined) return identity.current();
    const isPublic =
      name === ''
        ? this.#handshake.isPublicByDefault
        : name && forClients.certificate.checkHost(name);
    return isPublic ? forClients : identity.current();
  }

  #start(socket: Socket, presented: TlsIdentity): void {
    const key = endpointsOf(socket);
    this.#connections.set(key, socket);
    socket.once('close', () => {
      if (this.#connections.get(key) === socket) this.#connections.delete(key);
    });
    this.#serverFor(presented).emit('connection', socket);
  }

  #serverFor(presented: TlsIdentity): Server {
    // Only the members' CAs grant roles, whichever certificate the caller sees.
    const { ca } = this.#tls.identity.current().pem;
    const known = this.#servers.get(presented);
    if (known?.ca === ca) return known.server;
    const { timeoutMs, protocol } = this.#handshake;
    const server = createServer(
      {
        ...presented.serving,
        ca,
        requestCert: true,
        // `#admit` rejects untrusted certificates, where the caller's address can be logged.
        rejectUnauthorized: false,
        ...(protocol !== undefined && { ALPNProtocols: [protocol] }),
        handshakeTimeout: timeoutMs,
        highWaterMark: SOCKET_BUFFER_BYTES,
      },
      (socket) => {
        this.#admit(socket);
      },
    );
    server.on('tlsClientError', (error, socket) => {
      const reason = reasonOf(error);
      if (reason !== undefined) this.#events.rejected(socket, reason);
      socket.destroy();
    });
    this.#servers.set(presented, { server, ca });
    return server;
  }

  #admit(socket: TLSSocket): void {
    const caller = this.#identify(socket);
    const connection = this.#connections.get(endpointsOf(socket));
    if (typeof caller === 'string') this.#events.rejected(socket, caller);
    if (typeof caller === 'string' || connection === undefined) socket.destroy();
    else this.#events.admitted(socket, caller, connection);
  }

  /** Returns the caller, or why it is rejected. */
  #identify(socket: TLSSocket): CallerIdentity | string {
    const { rules, isCertificateOptional = false } = this.#tls;
    // Without a certificate, Node.js reports UNABLE_TO_GET_ISSUER_CERT, which suggests a wrong CA.
    if (socket.getPeerX509Certificate() === undefined) {
      return isCertificateOptional ? PASSWORD_CALLER : 'it did not send a client certificate';
    }
    if (!socket.authorized) {
      return `its certificate is not trusted: ${String(socket.authorizationError)}`;
    }
    const { subjectaltname, serialNumber } = socket.getPeerCertificate();
    const names = namesIn(subjectaltname);
    const name = shortened(names.join(',') || `certificate ${serialNumber}`, NAME_LENGTH_MAX);
    return { role: roleOf(names, rules), name, certificateNames: names, needsPassword: false };
  }
}

function endpointsOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return [localAddress, remoteAddress, remotePort].join(' ');
}

/** Returns why a handshake failed, or undefined if the caller just disconnected, as probes do. */
function reasonOf(error: Error): string | undefined {
  const code = systemErrorCode(error);
  if (code === 'ECONNRESET') return undefined;
  return code === 'ERR_SSL_WRONG_VERSION_NUMBER' ? 'it does not use TLS' : code || error.message;
}
