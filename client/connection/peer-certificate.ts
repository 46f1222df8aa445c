import type { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { connect } from 'node:tls';
import { messageOf } from '../../common/model/error.ts';
import { splitHostPort } from '../../common/model/host-port.ts';
import { secured, TlsFault, type DialingTls } from '../../common/security/tls-dialing.ts';
import { TLS_REMEDY } from '../errors/failure.ts';
import { dialingWith, type ReplicaTls, type TlsIdentity } from './tls.ts';

const CHECK_TIMEOUT_MS = 2_000;

/**
 * Connects to `host:port` and returns the server's certificate without verifying it, or undefined if
 * none arrives within `timeoutMs`.
 */
export function presentedCertificate(
  address: string,
  identity: TlsIdentity | undefined,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<X509Certificate | undefined> {
  const socket = connect({
    ...splitHostPort(address),
    secureContext: identity?.dialing,
    ALPNProtocols: ['h2'],
    // No data is sent, and the caller compares the fingerprint with the expected one.
    rejectUnauthorized: false,
  });
  const { promise, resolve } = Promise.withResolvers<X509Certificate | undefined>();
  const finish = (): void => {
    clearTimeout(timer);
    signal?.removeEventListener('abort', finish);
    resolve(socket.getPeerX509Certificate());
    socket.destroy();
  };
  // The socket's own timeout measures only idle time.
  const timer = setTimeout(finish, timeoutMs);
  signal?.addEventListener('abort', finish);
  socket.once('secureConnect', finish);
  socket.on('error', finish);
  return promise;
}

/** Connects to `host:port` as a member would. Returns why that fails, or undefined if it succeeds. */
export async function handshakeFailure(
  address: string,
  tls: ReplicaTls,
  timeoutMs: number,
): Promise<string | undefined> {
  try {
    await shakeHands(address, dialingWith(tls), AbortSignal.timeout(timeoutMs));
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/**
 * Returns the cause and the remedy if TLS keeps a client with these settings from `host:port`. It
 * makes its own handshake: grpc-js reports failures only as text, and a server that requires TLS
 * closes a plaintext connection just as a proxy without a live server does.
 */
export async function tlsFaultOf(
  address: string,
  tls: DialingTls | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (signal.aborted || tls?.mode === 'prefer') return undefined;
  if (tls === undefined) {
    const certificate = await presentedCertificate(address, undefined, CHECK_TIMEOUT_MS, signal);
    return certificate && `the server requires TLS; ${TLS_REMEDY}`;
  }
  try {
    await shakeHands(
      address,
      tls,
      AbortSignal.any([signal, AbortSignal.timeout(CHECK_TIMEOUT_MS)]),
    );
    return undefined;
  } catch (error) {
    return error instanceof TlsFault ? error.message : undefined;
  }
}

async function shakeHands(address: string, tls: DialingTls, signal: AbortSignal): Promise<void> {
  const { host, port } = splitHostPort(address);
  const socket = connectTcp({ host, port, signal });
  try {
    await once(socket, 'connect');
    (await secured(tls, { socket, host })).socket.destroy();
  } finally {
    socket.destroy();
  }
}
