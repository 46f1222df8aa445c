import type { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { connect } from 'node:tls';
import { messageOf } from '../../common/model/error.ts';
import { splitHostPort } from '../../common/model/host-port.ts';
import { secured } from '../../common/security/tls-dialing.ts';
import { dialingWith, type ReplicaTls, type TlsIdentity } from './tls.ts';

/**
 * Connects to `host:port` and returns the server's certificate without verifying it, or undefined if
 * none arrives within `timeoutMs`.
 */
export function presentedCertificate(
  address: string,
  identity: TlsIdentity | undefined,
  timeoutMs: number,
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
    resolve(socket.getPeerX509Certificate());
    socket.destroy();
  };
  // The socket's own timeout measures only idle time.
  const timer = setTimeout(finish, timeoutMs);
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
  const { host, port } = splitHostPort(address);
  const socket = connectTcp({ host, port, signal: AbortSignal.timeout(timeoutMs) });
  try {
    await once(socket, 'connect');
    (await secured(dialingWith(tls), { socket, host })).socket.destroy();
    return undefined;
  } catch (error) {
    return messageOf(error);
  } finally {
    socket.destroy();
  }
}
