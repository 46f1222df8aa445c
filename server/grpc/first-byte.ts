import type { Socket } from 'node:net';
import type { Clock } from '../raft/node/clock.ts';

/**
 * Passes a connection's first byte to `onByte` without consuming it. Closes the connection if it
 * ends or sends nothing within `timeoutMs`.
 */
export function tellFirstByte(
  socket: Socket,
  { clock, timeoutMs }: { readonly clock: Pick<Clock, 'after'>; readonly timeoutMs: number },
  tell: (byte: number) => void,
): void {
  const giveUp = (): void => {
    socket.destroy();
  };
  const cancelTimeout = clock.after(timeoutMs, giveUp);
  socket.once('error', giveUp);
  socket.once('close', cancelTimeout);
  socket.once('readable', () => {
    const bytes: unknown = socket.read();
    cancelTimeout();
    socket.off('error', giveUp);
    if (!(bytes instanceof Buffer)) {
      socket.destroy();
      return;
    }
    socket.unshift(bytes);
    tell(bytes[0] ?? 0);
  });
}
