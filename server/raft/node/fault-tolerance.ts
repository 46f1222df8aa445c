import type { PeerId } from '../../../proto/model/ids.ts';
import type { NodeStatus, PeerStatus } from './node-status.ts';

/** A peer counts as unavailable after this many election timeouts without a response. */
const SILENT_TIMEOUTS = 2;

/** Returns true if the peer has recently responded to the leader. */
export function isResponsive(
  { lastContactMs = Infinity }: Pick<PeerStatus, 'lastContactMs'>,
  { electionTimeoutMs }: Pick<NodeStatus, 'electionTimeoutMs'>,
): boolean {
  return lastContactMs <= SILENT_TIMEOUTS * electionTimeoutMs;
}

/**
 * Returns how many more voters can fail without losing the quorum, or undefined if this node is not
 * the leader. In joint consensus, returns the lower number of the two configurations.
 */
export function faultTolerance(status: NodeStatus): number | undefined {
  if (!leads(status)) return undefined;
  const { voters, outgoing = voters } = status.configuration.configuration;
  return Math.min(spareVoters(status, voters), spareVoters(status, outgoing));
}

/** Returns the voters that do not count towards the fault tolerance. Empty unless this node leads. */
export function unavailableVoters(status: NodeStatus): PeerId[] {
  if (!leads(status)) return [];
  const { voters, outgoing = voters } = status.configuration.configuration;
  return [...new Set([...voters, ...outgoing])].filter((peer) => !isAvailable(status, peer));
}

function leads({ state }: NodeStatus): boolean {
  return state === 'leader' || state === 'transferring';
}

function spareVoters(status: NodeStatus, voters: ReadonlySet<PeerId>): number {
  const counted = [...voters].filter((peer) => isAvailable(status, peer)).length;
  return Math.max(0, counted - (Math.floor(voters.size / 2) + 1));
}

/** A member that is installing a snapshot does not count, because it cannot acknowledge entries. */
function isAvailable(status: NodeStatus, peer: PeerId): boolean {
  if (peer === status.peer) return true;
  const seen = status.stableFollowers.get(peer) ?? status.unstableFollowers.get(peer);
  return seen !== undefined && !seen.installingSnapshot && isResponsive(seen, status);
}
