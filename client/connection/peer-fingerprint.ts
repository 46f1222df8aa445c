import { connect } from 'node:tls';
import { splitHostPort } from '../../proto/model/host-port.ts';
import type { TlsIdentity } from './tls.ts';

/**
 * Connects to `host:port` and returns the SHA-256 fingerprint of the server's certificate in Node's
 * format, or undefined if no certificate arrives within `timeoutMs`.
 */
export function presentedFingerprint(
  address: string,
  { dialing }: TlsIdentity,
  timeoutMs: number,
): Promise<string | undefined> {
  const socket = connect({
    ...splitHostPort(address),
    secureContext: dialing,
    ALPNProtocols: ['h2'],
    // No data is sent, and the caller compares the fingerprint with the expected one.
    rejectUnauthorized: false,
  });
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  const finish = (): void => {
    clearTimeout(timer);
    resolve(socket.getPeerX509Certificate()?.fingerprint256);
    socket.destroy();
  };
  // The socket's own timeout measures only idle time.
  const timer = setTimeout(finish, timeoutMs);
  socket.once('secureConnect', finish);
  socket.on('error', finish);
  return promise;
}
