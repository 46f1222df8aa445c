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
  const attempt = (): void => {
    const bytes: unknown = socket.read(Math.max(length, socket.readableLength));
    if (!(bytes instanceof Buffer)) return;
    cancelTimeout();
    socket.off('error', close).off('end', close).off('readable', attempt);
    if (bytes.length < length) {
      socket.destroy();
      return;
    }
    socket.unshift(bytes);
    onBytes(bytes);
  };
  socket.once('error', close).once('end', close).once('close', cancelTimeout);
  socket.on('readable', attempt);
  // An earlier call may have left bytes, for which there will be no further event.
  attempt();
}
