import { once } from 'node:events';
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import {
  checkServerIdentity,
  connect,
  type ConnectionOptions,
  type PeerCertificate,
} from 'node:tls';
import { namesIn, type NameRule } from './name-rule.ts';
import { systemErrorCode } from './system-error.ts';
import type { TlsSource } from './tls-identity.ts';

/** How to speak TLS with the servers of a cluster. */
export type DialingTls = {
  readonly identity: TlsSource;
  /** Names that the certificates of servers must have; empty: that of the host dialled. */
  readonly serverNames: NameRule;
  /** `prefer`: a server that does not manage TLS is spoken to without, while a cluster changes over. */
  readonly mode: 'prefer' | 'require';
};

export type Handshake = {
  /** Connected already. */
  readonly socket: Socket;
  /** The name or address that was dialed. */
  readonly host: string;
  /** Prevents the plaintext fallback, or destroys its connection. */
  readonly signal?: AbortSignal | undefined;
};

export type Secured = { readonly socket: Socket; readonly secure: boolean };

/**
 * Shakes hands over a connection, with the certificates in force at that moment. A server that manages no
 * TLS is connected to anew without, if that is allowed.
 *
 * @throws Error that says what was wrong.
 */
export async function secured(tls: DialingTls, handshake: Handshake): Promise<Secured> {
  const { socket, signal } = handshake;
  const { remoteAddress, remotePort } = socket;
  try {
    return { socket: await shakeHands(tls, handshake), secure: true };
  } catch (error) {
    signal?.throwIfAborted();
    const isOver = remoteAddress === undefined || remotePort === undefined;
    if (tls.mode === 'require' || isOver) throw error;
    return { socket: await connectPlainly(remoteAddress, remotePort, signal), secure: false };
  }
}

function shakeHands(
  { identity, serverNames }: DialingTls,
  { socket, host }: Handshake,
): Promise<Socket> {
  const options: ConnectionOptions = {
    socket,
    host,
    ALPNProtocols: ['h2'],
    secureContext: identity.current().dialing,
    checkServerIdentity: (_name, certificate) => check(serverNames, host, certificate),
    // Names only: an address is none.
    ...(isIP(host) === 0 && { servername: host }),
  };
  const { promise, resolve, reject } = Promise.withResolvers<Socket>();
  const secured = connect(options, () => {
    // A server that does not believe our certificate lets the handshake end, and then hangs up; one
    // that does speaks first.
    secured.once('readable', () => {
      if (secured.readableLength > 0) resolve(secured);
      else secured.destroy(new Error('the server does not believe our certificate'));
    });
  });
  secured.on('error', (error) => {
    const isPlain = systemErrorCode(error) === 'ERR_SSL_WRONG_VERSION_NUMBER';
    reject(isPlain ? new Error('the server speaks without TLS') : error);
  });
  secured.once('close', () => {
    reject(new Error('the server hung up during the TLS handshake'));
  });
  return promise;
}

function check(names: NameRule, host: string, certificate: PeerCertificate): Error | undefined {
  if (names.isEmpty) return checkServerIdentity(host, certificate);
  if (names.matches(namesIn(certificate.subjectaltname))) return undefined;
  const found = certificate.subjectaltname ?? 'no names';
  return new Error(`the certificate of ${host} has ${found}, not ${String(names)}`);
}

async function connectPlainly(host: string, port: number, signal?: AbortSignal): Promise<Socket> {
  const socket = connectTcp({ host, port, noDelay: true, signal });
  // It may break before its new owner listens.
  socket.on('error', () => undefined);
  try {
    // Rejects with the error event if that comes first.
    await once(socket, 'connect', { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
