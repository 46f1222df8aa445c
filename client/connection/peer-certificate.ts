import type { X509Certificate } from 'node:crypto';
import { connect } from 'node:tls';
import { splitHostPort } from '../../proto/model/host-port.ts';
import type { TlsIdentity } from './tls.ts';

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
