import type { Socket } from 'node:net';
import type { Clock } from '../../raft/clock/clock.ts';

/** The first byte of a TLS handshake. Plaintext HTTP/2 and RESP start with a printable character. */
export const TLS_HANDSHAKE = 22;

/**
 * Passes at least the first `length` bytes of a connection to `onBytes` without consuming them.
 * Closes the connection if it ends before that, or does not send them within `timeoutMs`.
 */
export function peek(
  socket: Socket,
  length: number,
  { clock, timeoutMs }: { readonly clock: Pick<Clock, 'after'>; readonly timeoutMs: number },
  onBytes: (bytes: Buffer) => void,
): void {
  const close = (): void => {
    socket.destroy();
  };
  const cancelTimeout = clock.after(timeoutMs, close);
  let bytes = Buffer.alloc(0);
  const attempt = (): void => {
    const chunk: unknown = socket.read(Math.max(1, socket.readableLength));
    if (!(chunk instanceof Buffer)) return;
    // The socket would keep a buffer for each packet: megabytes for a record sent byte by byte.
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length < length) return;
    cancelTimeout();
    socket.off('error', close).off('end', close).off('readable', attempt);
    socket.unshift(bytes);
    onBytes(bytes);
  };
  socket.once('error', close).once('end', close).once('close', cancelTimeout);
  socket.on('readable', attempt);
  // An earlier call may have left bytes, for which there will be no further event.
  attempt();
}
