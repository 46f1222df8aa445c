import type { PeerId } from '../../../proto/model/ids.ts';
import { unavailableVoters } from './fault-tolerance.ts';
import type { NodeStatus } from './node-status.ts';

/** Whether this leader cannot commit until `peer`, or another unavailable voter, has caught up. */
export function commitsWaitFor(status: NodeStatus, peer: PeerId): boolean {
  const unavailable = new Set(unavailableVoters(status));
  const { voters, outgoing = voters } = status.configuration.configuration;
  return [voters, outgoing].some((members) => {
    const available = [...members].filter((member) => !unavailable.has(member));
    return members.has(peer) && available.length <= members.size / 2;
  });
}
