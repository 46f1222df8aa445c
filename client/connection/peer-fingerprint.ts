import { connect } from 'node:tls';
import type { TlsIdentity } from './tls.ts';

/**
 * Connects to `host:port` to see which certificate it shows, with its SHA-256 as Node writes it;
 * undefined when there is none in time.
 */
export function shownFingerprint(
  address: string,
  { dialing }: TlsIdentity,
  timeoutMs: number,
): Promise<string | undefined> {
  const { hostname, port } = new URL(`tcp://${address}`);
  const socket = connect({
    host: hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(port),
    secureContext: dialing,
    ALPNProtocols: ['h2'],
    // It is compared with the one that it should be.
    rejectUnauthorized: false,
  });
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  const finish = (): void => {
    resolve(socket.getPeerX509Certificate()?.fingerprint256);
    socket.destroy();
  };
  socket.setTimeout(timeoutMs, finish);
  socket.once('secureConnect', finish);
  socket.on('error', finish);
  return promise;
}
