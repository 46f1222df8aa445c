import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { PeerFields } from '../proto/model/peer-id.ts';
import { CALL_PROTOCOL, greet } from '../server/raft/transport/call-frames.ts';
import { secured, type DialingTls } from '../proto/security/tls-dialing.ts';

/** For the whole of it: a way that takes longer is made better by HTTP/2, which goes on trying. */
const TIMEOUT_MS = 1_000;

/**
 * A connection for a direct call. `http2`: somebody may be there who does not take such calls, perhaps a server
 * of an older version or a proxy, or is slow. Undefined: nobody is there.
 */
export async function connectDirectly(
  { host, port }: Pick<PeerFields, 'host' | 'port'>,
  tls: DialingTls | undefined,
): Promise<Socket | 'http2' | undefined> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const dialled = connect({ host, port, noDelay: true });
  dialled.on('error', () => undefined);
  let socket = dialled;
  let isThere = false;
  const giveUp = (): void => {
    socket.destroy();
  };
  signal.addEventListener('abort', giveUp);
  try {
    await once(dialled, 'connect', { signal });
    isThere = true;
    if (tls !== undefined) {
      const target = { host, protocol: CALL_PROTOCOL };
      ({ socket } = await secured(tls, { socket: dialled, target, signal }));
    }
    if (await greet(socket)) return socket;
  } catch {
    // Why the handshake failed will be said of that for HTTP/2.
  } finally {
    signal.removeEventListener('abort', giveUp);
  }
  socket.destroy();
  return isThere || signal.aborted ? 'http2' : undefined;
}
