import type { PeerId } from '../../../common/model/ids.ts';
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
  const unavailable = unavailableVoters(status);
  return Math.min(spareVoters(voters, unavailable), spareVoters(outgoing, unavailable));
}

/** Returns the voters that do not count towards the fault tolerance. Empty unless this node leads. */
export function unavailableVoters(status: NodeStatus): PeerId[] {
  if (!leads(status)) return [];
  const { voters, outgoing = voters } = status.configuration.configuration;
  const all = [...new Set([...voters, ...outgoing])];
  const counted = fullyConnected(
    status,
    all.filter((peer) => isAvailable(status, peer)),
  );
  return all.filter((peer) => !counted.includes(peer));
}

/** Describes the links for which `peer` does not count, although it acknowledges writes. */
export function brokenLinks(
  status: NodeStatus,
): { readonly peer: PeerId; readonly text: string }[] {
  const unavailable = unavailableVoters(status).filter((peer) => isAvailable(status, peer));
  const others = [...status.stableFollowers.keys()].filter((peer) => isAvailable(status, peer));
  return unavailable.map((peer) => {
    if (misses(status, peer, peer)) return { peer, text: `${peer} cannot connect to any voter` };
    const links = others.flatMap((other) => [[other, peer] as const, [peer, other] as const]);
    const texts = links
      .filter(([from, to]) => misses(status, from, to) && !misses(status, from, from))
      .map(([from, to]) => `${from} cannot connect to ${to}`);
    return { peer, text: texts.join(', and ') };
  });
}

function misses(status: NodeStatus, from: PeerId, to: PeerId): boolean {
  return status.stableFollowers.get(from)?.unreachableVoters.includes(to) === true;
}

/**
 * Drops voters until the rest all reach each other, so that any quorum of them can elect a leader.
 * The voter with the most broken links goes first.
 */
function fullyConnected(status: NodeStatus, voters: readonly PeerId[]): readonly PeerId[] {
  // A voter that has just restarted is the target of outdated reports, so incoming links weigh more.
  const weightOf = (peer: PeerId): number => {
    const weight = voters
      .filter((other) => other !== peer)
      .reduce(
        (sum, other) =>
          sum + 2 * Number(misses(status, other, peer)) + Number(misses(status, peer, other)),
        0,
      );
    // A voter that reports itself reaches nobody, so the broken links are its own fault.
    return weight > 0 && misses(status, peer, peer) ? Infinity : weight;
  };
  const weights = voters.map(weightOf);
  const highest = Math.max(0, ...weights);
  return highest === 0
    ? voters
    : fullyConnected(status, voters.toSpliced(weights.indexOf(highest), 1));
}

function leads({ state }: NodeStatus): boolean {
  return state === 'leader' || state === 'transferring';
}

function spareVoters(voters: ReadonlySet<PeerId>, unavailable: readonly PeerId[]): number {
  const counted = [...voters].filter((peer) => !unavailable.includes(peer)).length;
  return Math.max(0, counted - (Math.floor(voters.size / 2) + 1));
}

/** Whether a voter could acknowledge a new entry now. A heartbeat response does not prove that. */
function isAvailable(status: NodeStatus, peer: PeerId): boolean {
  if (peer === status.peer) return !status.impaired;
  const seen = status.stableFollowers.get(peer) ?? status.unstableFollowers.get(peer);
  if (seen === undefined || seen.consecutiveErrors > 0 || !isResponsive(seen, status)) return false;
  return seen.keepsUp && !seen.impaired && !seen.installingSnapshot && seen.readonlyIndex === 0;
}

/** Whether this leader cannot commit until `peer`, or another unavailable voter, has caught up. */
export function commitsWaitFor(status: NodeStatus, peer: PeerId): boolean {
  const unavailable = new Set(unavailableVoters(status));
  const { voters, outgoing = voters } = status.configuration.configuration;
  return [voters, outgoing].some((members) => {
    const available = [...members].filter((member) => !unavailable.has(member));
    return members.has(peer) && available.length <= members.size / 2;
  });
}
