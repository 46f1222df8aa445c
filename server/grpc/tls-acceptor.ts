import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { namesIn } from '../../proto/security/name-rule.ts';
import { planeOf, type Plane, type PlaneRules } from './caller-role.ts';
import { systemErrorCode } from '../../proto/security/system-error.ts';
import type { TlsIdentity, TlsSource } from '../../proto/security/tls-identity.ts';

/** How a server speaks TLS, with those who call it and those it calls. */
export type ServerTls = {
  readonly identity: TlsSource;
  readonly rules: PlaneRules;
  /** `prefer`: also without TLS, while a cluster changes over. */
  readonly mode: 'prefer' | 'require';
};

export type EntranceEvents = {
  readonly admitted: (socket: TLSSocket, plane: Plane) => void;
  readonly refused: (socket: Socket, reason: string) => void;
};

/**
 * Shakes hands with whoever connects, by the certificates in force at that moment, and finds the plane
 * of each. Connections that exist outlive a change of certificates.
 */
export class TlsEntrance {
  readonly #tls: ServerTls;
  readonly #events: EntranceEvents;
  readonly #server: Server;
  #identity: TlsIdentity;

  constructor(tls: ServerTls, timeoutMs: number, events: EntranceEvents) {
    this.#tls = tls;
    this.#events = events;
    this.#identity = tls.identity.current();
    this.#server = createServer(
      {
        ...this.#identity.serving,
        requestCert: true,
        // Whoever is not believed is turned away in `#admit`, where it is known who it is.
        rejectUnauthorized: false,
        ALPNProtocols: ['h2'],
        handshakeTimeout: timeoutMs,
      },
      (socket) => {
        this.#admit(socket);
      },
    );
    this.#server.on('tlsClientError', (error, socket) => {
      const reason = reasonOf(error);
      if (reason !== undefined) events.refused(socket, reason);
      socket.destroy();
    });
  }

  /** Takes over a new connection. */
  take(socket: Socket): void {
    const identity = this.#tls.identity.current();
    if (identity !== this.#identity) {
      this.#server.setSecureContext(identity.serving);
      this.#identity = identity;
    }
    this.#server.emit('connection', socket);
  }

  #admit(socket: TLSSocket): void {
    if (!socket.authorized) {
      const reason = String(socket.authorizationError);
      this.#events.refused(socket, `its certificate is missing or not believed: ${reason}`);
      socket.destroy();
      return;
    }
    const names = namesIn(socket.getPeerCertificate().subjectaltname);
    this.#events.admitted(socket, planeOf(names, this.#tls.rules));
  }
}

/** Why a handshake failed; undefined when the caller only hung up, as those do who look for a port. */
function reasonOf(error: Error): string | undefined {
  const code = systemErrorCode(error);
  if (code === 'ECONNRESET') return undefined;
  return code === 'ERR_SSL_WRONG_VERSION_NUMBER' ? 'it speaks without TLS' : code || error.message;
}
