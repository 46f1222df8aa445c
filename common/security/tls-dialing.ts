import { once } from 'node:events';
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import {
  checkServerIdentity,
  connect,
  type ConnectionOptions,
  type PeerCertificate,
} from 'node:tls';
import { namesIn, type NameRule } from './name-rule.ts';
import type { TlsIdentity } from './tls-identity.ts';
import { weaknessOf } from './tls-strength.ts';
import { systemErrorCode } from '../model/error.ts';

/**
 * A caller offers this in ALPN, beside `h2`, to get the members' certificate even if the public one
 * has the name that it dials. No server selects it.
 */
export const MEMBERS_PROTOCOL = 'atomicraft-members';
/** A member also offers this, so that its handshake does not wait behind those of clients. */
export const PEER_PROTOCOL = 'atomicraft-peer';

/** TLS settings for outgoing connections to the servers of a cluster. */
export type DialingTls = {
  /** The trusted CAs, and the certificate to present, if any. */
  readonly identity: { current(): Pick<TlsIdentity, 'dialing'> };
  /** Names to accept in server certificates. If empty, the dialed host must match. */
  readonly serverNames: NameRule;
  /** `prefer` falls back to plaintext if the handshake fails, for a migration to TLS. */
  readonly mode: 'prefer' | 'require';
  /** The host names that a client was given. The first also stands for every other member. */
  readonly hostNames?: readonly string[];
  /** True if the caller has no CAs of its own. */
  readonly usesSystemCas?: boolean;
  /** True if the caller is a member. */
  readonly isPeer?: boolean;
};

export type Handshake = {
  /** An established TCP connection. */
  readonly socket: Socket;
  /** The name or address that was dialed. */
  readonly host: string;
  /** Prevents the plaintext fallback, or destroys its connection. */
  readonly signal?: AbortSignal | undefined;
};

export type Secured = { readonly socket: Socket; readonly secure: boolean };

/** A handshake has failed because of a certificate or a server without TLS, not the network. */
export class TlsFault extends Error {}

/**
 * Performs the TLS handshake with the active certificates. In `prefer` mode, reconnects in
 * plaintext if the handshake fails.
 *
 * @throws TlsFault, or another Error with the cause of the failure.
 */
export async function secured(tls: DialingTls, handshake: Handshake): Promise<Secured> {
  const { socket, signal } = handshake;
  const { remoteAddress, remotePort } = socket;
  try {
    return { socket: await performHandshake(tls, handshake), secure: true };
  } catch (error) {
    signal?.throwIfAborted();
    const isDisconnected = remoteAddress === undefined || remotePort === undefined;
    if (tls.mode === 'require' || isDisconnected) throw error;
    return { socket: await connectPlaintext(remoteAddress, remotePort, signal), secure: false };
  }
}

const NOT_TRUSTED =
  'the server requires a client certificate that it trusts, with the key usage clientAuth';

function performHandshake(tls: DialingTls, { socket, host }: Handshake): Promise<Socket> {
  const { identity, serverNames, hostNames = [], usesSystemCas = false, isPeer = false } = tls;
  const expectsMember = !serverNames.isEmpty && !usesSystemCas;
  // A public certificate has the name of the service, not those of the single members.
  const name = expectsMember || hostNames.includes(host) ? host : (hostNames[0] ?? host);
  const options: ConnectionOptions = {
    socket,
    host,
    ALPNProtocols: [
      'h2',
      ...(expectsMember ? [MEMBERS_PROTOCOL] : []),
      ...(isPeer ? [PEER_PROTOCOL] : []),
    ],
    secureContext: identity.current().dialing,
    checkServerIdentity: (_name, certificate) =>
      checkStrength(certificate) ??
      (check(serverNames, name, certificate) && check(serverNames, host, certificate)),
    // SNI allows only host names, not IP addresses.
    ...(isIP(name) === 0 && { servername: name }),
  };
  const { promise, resolve, reject } = Promise.withResolvers<Socket>();
  const secured = connect(options, () => {
    // A server that does not trust our certificate completes the handshake and then disconnects. A
    // server that trusts it sends data first.
    secured.once('readable', () => {
      if (secured.readableLength > 0) resolve(secured);
      else secured.destroy(new Error(NOT_TRUSTED));
    });
  });
  secured.on('error', (error: Error) => {
    // Node and Bun set `authorizationError` if they reject the certificate. Deno gives only a code.
    const isRejected =
      Boolean(secured.authorizationError) ||
      systemErrorCode(error) === 'UNABLE_TO_VERIFY_LEAF_SIGNATURE';
    reject(isRejected ? certificateFault(error, usesSystemCas) : protocolFault(error));
  });
  secured.once('close', () => {
    reject(new Error('the server disconnected during the TLS handshake'));
  });
  return promise;
}

function protocolFault(error: Error): Error {
  if (systemErrorCode(error) !== 'ERR_SSL_WRONG_VERSION_NUMBER') return error;
  const remedy = 'check the port, or turn TLS on or off on both sides';
  return new TlsFault(`the server does not use TLS; ${remedy}`);
}

function certificateFault(error: Error, usesSystemCas: boolean): TlsFault {
  if (error instanceof TlsFault) return error;
  // Node appends advice about --use-system-ca.
  const [cause = ''] = error.message.split(';');
  if (['CERT_HAS_EXPIRED', 'CERT_NOT_YET_VALID'].includes(systemErrorCode(error))) {
    return new TlsFault(`${cause}; renew the certificate or its CA, or correct the clock`);
  }
  const remedy = usesSystemCas
    ? "give the cluster's CA with a URL that has ca-data, or name its file in ATOMIC_TLS_CA_FILE"
    : 'add its CA to the CA file, or replace a URL whose ca-data is outdated';
  return new TlsFault(`the server's certificate is not trusted (${cause}); ${remedy}`);
}

function checkStrength(certificate: PeerCertificate): Error | undefined {
  const weakness = weaknessOf(certificate);
  if (weakness === undefined) return undefined;
  return new TlsFault(
    `the server's certificate or its CA is too weak, because it has ${weakness}; replace it`,
  );
}

function check(names: NameRule, host: string, certificate: PeerCertificate): Error | undefined {
  const matches = names.isEmpty
    ? checkServerIdentity(host, certificate) === undefined
    : names.matches(namesIn(certificate.subjectaltname));
  if (matches) return undefined;
  const found = certificate.subjectaltname ?? 'no names';
  const expected = names.isEmpty
    ? 'that host; connect to a name that it has, give one as serverNames, or add the host to it'
    : `${String(names)}; correct the expected names (serverNames) or the certificate`;
  return new TlsFault(`the certificate of ${host} has ${found}, not ${expected}`);
}

async function connectPlaintext(host: string, port: number, signal?: AbortSignal): Promise<Socket> {
  const socket = connectTcp({ host, port, noDelay: true, signal });
  // The socket may fail before the caller adds its error listener.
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
