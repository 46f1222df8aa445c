import type { Socket } from 'node:net';
import type { Clock } from '../raft/node/clock.ts';

/**
 * Tells what a connection begins with, before anything is taken from it. One that ends without a word, or
 * says nothing within `timeoutMs`, is closed.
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
