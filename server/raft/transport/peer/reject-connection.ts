import type { Socket } from 'node:net';
import type { Clock } from '../../node/clock.ts';
import { FrameEncoder } from '../codec/frame-encoder.ts';
import { hangUp } from './hang-up.ts';

/** Tells a server that has connected for its frames why nobody takes them, and hangs up. */
export function turnAway(socket: Socket, reason: string, clock: Pick<Clock, 'after'>): void {
  socket.on('error', () => undefined);
  // What it says has to be taken, or the system would throw away what it is told.
  socket.resume();
  socket.write(new FrameEncoder().encodeWithLength({ goAway: { reason, denied: false } }));
  hangUp(socket, clock);
}
