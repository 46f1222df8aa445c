import type { Availability } from '../atomic/forwarding/availability.ts';
import type { Clock } from '../raft/index.ts';
import type { RespPort } from './resp-port.ts';

/** How long a member without a leader keeps its connections after it has begun to reject calls. */
const LEADERLESS_MS_MAX = 30_000;

/**
 * Returns a function, to be called periodically, that sends clients elsewhere when their member
 * cannot serve. RESP has no way to ask a client to reconnect, and closing a connection can make it
 * resend commands. So a member that may soon have a leader again prefers to reply with errors.
 */
export function watchMember(
  availability: Pick<Availability, 'rejection' | 'hasLeft'>,
  port: Pick<RespPort, 'setAdmitsClients' | 'dismissClients'>,
  clock: Pick<Clock, 'now'>,
): () => void {
  let waitingSince = clock.now();
  return () => {
    const now = clock.now();
    port.setAdmitsClients(!availability.hasLeft());
    if (availability.rejection() === undefined) waitingSince = now;
    if (now - waitingSince < LEADERLESS_MS_MAX) return;
    // Clients that come back get errors for another period, which tell them the cause.
    waitingSince = now;
    port.dismissClients();
  };
}
