import type { Socket } from 'node:net';
import type { Clock } from '../../node/clock.ts';

/** For what was written last to leave. */
const LINGER_MS = 1_000;

/** Ends a connection once all that was written has left, or after `lingerMs`. */
export function hangUp(socket: Socket, clock: Pick<Clock, 'after'>, lingerMs = LINGER_MS): void {
  const cancel = clock.after(lingerMs, () => {
    socket.destroy();
  });
  socket.once('close', cancel);
  socket.end();
}
