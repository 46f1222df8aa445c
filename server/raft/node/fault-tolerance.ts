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
 * Returns how many more voters can stop while writes go on, or undefined if this node is not the
 * leader. In joint consensus, returns the lower number of the two configurations.
 */
export function faultTolerance(status: NodeStatus): number | undefined {
  if (!leads(status)) return undefined;
  if (status.readonly) return 0;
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

/** Whether a voter could acknowledge a new entry now. A heartbeat response does not prove that. */
function isAvailable(status: NodeStatus, peer: PeerId): boolean {
  if (peer === status.peer) return !status.impaired;
  const seen = status.stableFollowers.get(peer) ?? status.unstableFollowers.get(peer);
  if (seen === undefined || seen.consecutiveErrors > 0 || !isResponsive(seen, status)) return false;
  return seen.keepsUp && !seen.impaired && !seen.installingSnapshot && seen.readonlyIndex === 0;
}
