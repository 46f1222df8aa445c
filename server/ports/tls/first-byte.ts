import type { Socket } from 'node:net';
import type { Clock } from '../../raft/clock/clock.ts';

/** The first byte of a TLS handshake. Plaintext HTTP/2 and RESP start with a printable character. */
export const TLS_HANDSHAKE = 22;

/**
 * Passes a connection's first byte to `onByte` without consuming it. Closes the connection if it
 * ends or sends nothing within `timeoutMs`.
 */
export function peekFirstByte(
  socket: Socket,
  { clock, timeoutMs }: { readonly clock: Pick<Clock, 'after'>; readonly timeoutMs: number },
  onByte: (byte: number) => void,
): void {
  const close = (): void => {
    socket.destroy();
  };
  const cancelTimeout = clock.after(timeoutMs, close);
  socket.once('error', close);
  socket.once('close', cancelTimeout);
  socket.once('readable', () => {
    const bytes: unknown = socket.read();
    cancelTimeout();
    socket.off('error', close);
    if (!(bytes instanceof Buffer)) {
      socket.destroy();
      return;
    }
    socket.unshift(bytes);
    onByte(bytes[0] ?? 0);
  });
}
