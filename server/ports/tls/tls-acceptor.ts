import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { namesIn } from '../../../proto/security/name-rule.ts';
import { SOCKET_BUFFER_BYTES } from '../resources/connection-memory.ts';
import { PASSWORD_CALLER, roleOf, type CallerIdentity, type RoleRules } from './caller-role.ts';
import type { TlsIdentity, TlsSource } from '../../../proto/security/tls-identity.ts';
import { systemErrorCode } from '../../../proto/model/error.ts';
import { shortened } from '../../../proto/model/shortened.ts';

const NAME_LENGTH_MAX = 256;

/** A server's TLS settings for incoming and outgoing connections. */
export type ServerTls = {
  readonly identity: TlsSource;
  readonly rules: RoleRules;
  /** `prefer` also allows plaintext, for migrating a running cluster to TLS. */
  readonly mode: 'prefer' | 'require';
  /** Admits callers without a certificate, who then need a password. */
  readonly isCertificateOptional?: boolean;
};

type HandshakeOptions = {
  readonly timeoutMs: number;
  /** The protocol to negotiate with ALPN. If absent, a client's offer is ignored. */
  readonly protocol?: string;
};

export type AcceptorEvents = {
  /** `connection` is the socket that was passed to `accept`. */
  readonly admitted: (socket: TLSSocket, caller: CallerIdentity, connection: Socket) => void;
  readonly rejected: (socket: Socket, reason: string) => void;
};

/**
 * Performs the TLS handshake with the active certificate and determines the caller's role.
 * Established connections are not affected by a certificate rotation.
 */
export class TlsAcceptor {
  readonly #tls: ServerTls;
  readonly #events: AcceptorEvents;
  readonly #server: Server;
  /** The connections by their endpoints, because a TLS socket does not expose the one below it. */
  readonly #connections = new Map<string, Socket>();
  #identity: TlsIdentity;

  constructor(tls: ServerTls, { timeoutMs, protocol }: HandshakeOptions, events: AcceptorEvents) {
    this.#tls = tls;
    this.#events = events;
    this.#identity = tls.identity.current();
    this.#server = createServer(
      {
        ...this.#identity.serving,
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
    this.#server.on('tlsClientError', (error, socket) => {
      const reason = reasonOf(error);
      if (reason !== undefined) events.rejected(socket, reason);
      socket.destroy();
    });
  }

  /** Starts the handshake on a new connection. */
  accept(socket: Socket): void {
    const identity = this.#tls.identity.current();
    if (identity !== this.#identity) {
      this.#server.setSecureContext(identity.serving);
      this.#identity = identity;
    }
    const key = endpointsOf(socket);
    this.#connections.set(key, socket);
    socket.once('close', () => {
      if (this.#connections.get(key) === socket) this.#connections.delete(key);
    });
    this.#server.emit('connection', socket);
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
