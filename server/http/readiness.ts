import type { NodeStatus } from '../raft/index.ts';

/** A server with more committed but unapplied entries than this is not ready. */
const LAG_ENTRIES_MAX = 10_000;

/**
 * Returns why a node is not ready for traffic, or undefined if it is ready. No node is ready while
 * the group has no leader. Liveness, in contrast, never depends on other members.
 */
export function notReadyReason(status: NodeStatus): string | undefined {
  switch (status.state) {
    case 'leader':
    case 'transferring':
      return undefined;
    case 'follower':
      return followerReason(status);
    case 'candidate':
      return 'no leader is known: an election is in progress';
    case 'superseded':
      return 'superseded: the group was reset to a new lineage without this member';
    case 'closed':
      return 'closed: a reset of the peers is being rolled back';
    case 'error':
      return 'the node stopped after a failure';
    case 'uninitialized':
    case 'shutting':
    case 'shutdown':
      return `the node is ${status.state}`;
  }
}

function isMember({ peer, configuration: { configuration } }: NodeStatus): boolean {
  const { voters, outgoing, learners } = configuration;
  return voters.has(peer) || outgoing?.has(peer) === true || learners.has(peer);
}

function followerReason(status: NodeStatus): string | undefined {
  if (!status.identity.joined) return 'waiting to be added to the group';
  if (!isMember(status)) return 'not a member of the group in its latest known configuration';
  if (status.leader === undefined) return 'no leader is known';
  const lag = status.committedIndex - status.knownAppliedIndex;
  return lag > LAG_ENTRIES_MAX ? `catching up: ${lag} entries to apply` : undefined;
}
