import { connect } from 'node:net';
import { splitHostPort } from '../../common/model/host-port.ts';

/**
 * Returns whether `host:port` accepts a TCP connection before the timeout or the abort. grpc-js
 * cannot cancel a connection attempt, so dialing a black hole with it would keep the process alive
 * for minutes after the client is closed.
 */
export function acceptsConnections(
  address: string,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<boolean> {
  const socket = connect({ ...splitHostPort(address), timeout: timeoutMs });
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const finish = (isAccepted: boolean): void => {
    signal.removeEventListener('abort', fail);
    socket.destroy();
    resolve(isAccepted);
  };
  const fail = (): void => {
    finish(false);
  };
  signal.addEventListener('abort', fail);
  socket.on('error', fail);
  socket.once('timeout', fail);
  socket.once('connect', () => {
    finish(true);
  });
  return promise;
}
