import type { ProblemKind } from '../../proto/model/problem.ts';
import { isMember } from '../atomic/forwarding/availability.ts';
import type { NodeStatus } from '../raft/index.ts';

/** A server with more committed but unapplied entries than this is not ready. */
const LAG_ENTRIES_MAX = 10_000;

const NOT_READY_PROBLEMS: readonly ProblemKind[] = [
  'HistoryConflict',
  'LogRegressed',
  'SyncStalled',
];

/**
 * Returns why a node is not ready for traffic, or undefined if it is ready. With `expectsLeader`,
 * the node holds calls and stays ready without a leader; otherwise every election would leave load
 * balancers without a backend. Liveness, in contrast, never depends on other members.
 */
export function notReadyReason(
  status: NodeStatus,
  { expectsLeader } = { expectsLeader: false },
): string | undefined {
  const problem = status.problems.find(
    ({ kind, peer, active }) => active && peer === '' && NOT_READY_PROBLEMS.includes(kind),
  );
  return problem === undefined
    ? stateReason(status, expectsLeader)
    : `${problem.kind}: ${problem.message}`;
}

function stateReason(status: NodeStatus, expectsLeader: boolean): string | undefined {
  switch (status.state) {
    case 'leader':
    case 'transferring':
      return undefined;
    case 'follower':
      return followerReason(status, expectsLeader);
    case 'candidate':
      return candidateReason(expectsLeader);
    case 'superseded':
      return 'superseded: the group was reset to a new lineage without this member';
    case 'closed':
      return 'closed: a reset of the peers is being rolled back';
    case 'error':
      return 'the node stopped after a failure';
    default:
      return `the node is ${status.state}`;
  }
}

function candidateReason(expectsLeader: boolean): string | undefined {
  return expectsLeader ? undefined : 'no leader is known: an election is in progress';
}

function followerReason(status: NodeStatus, expectsLeader: boolean): string | undefined {
  if (!status.identity.joined) return 'waiting to be added to the group';
  if (!isMember(status)) return 'not a member of the group in its latest known configuration';
  if (status.leader === undefined && !expectsLeader) return 'no leader is known';
  const lag = status.committedIndex - status.knownAppliedIndex;
  return lag > LAG_ENTRIES_MAX ? `catching up: ${lag} entries to apply` : undefined;
}
