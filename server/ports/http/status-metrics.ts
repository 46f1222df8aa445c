import { PROBLEM_KINDS } from '../../../common/model/problem.ts';
import {
  faultTolerance,
  isResponsive,
  type NodeState,
  type NodeStatus,
  type PeerStatus,
} from '../../raft/index.ts';
import type { ScrapedMetric } from './scraped-metrics.ts';

const STATES: readonly NodeState[] = [
  ...(['leader', 'transferring', 'candidate', 'follower', 'superseded', 'closed'] as const),
  ...(['conflict', 'error', 'uninitialized', 'shutting', 'shutdown'] as const),
];

export const NODE_METRICS: readonly ScrapedMetric<NodeStatus>[] = [
  ['raft_term', 'Current term.', (status) => status.term],
  ['raft_is_leader', '1 on the leader.', (status) => Number(status.state === 'leader')],
  ['raft_has_leader', '1 when a leader is known.', (status) => Number(status.leader !== undefined)],
  [
    'raft_superseded',
    '1 if a recovery has reset the group to a new lineage without this member.',
    (status) => Number(status.state === 'superseded'),
  ],
  ['raft_joined', '0 while waiting to be added.', (status) => Number(status.identity.joined)],
  ['raft_readonly', '1 in read-only mode.', (status) => Number(status.readonly)],
  ['raft_committed_index', 'Last committed index known.', (status) => status.committedIndex],
  ['raft_applied_index', 'Last applied index.', (status) => status.knownAppliedIndex],
  ['raft_first_index', 'First index in the log.', (status) => status.firstIndex],
  ['raft_last_index', 'Last index in the log.', (status) => status.lastIndex],
  ['raft_disk_index', 'Last index on disk.', (status) => status.diskIndex],
  ['raft_snapshot_index', 'Last index in the snapshot.', (status) => status.snapshotIndex],
  [
    'raft_num_log_entries',
    'Entries in the log.',
    (status) => status.lastIndex - status.firstIndex + 1,
  ],
  ['raft_pending_tasks', 'Tasks proposed and not applied.', (status) => status.pendingTasks],
  [
    'raft_configuration_index',
    'Log index of the active configuration.',
    (status) => status.configuration.index,
  ],
  ['raft_voters', 'Voters.', (status) => status.configuration.configuration.voters.size],
  ['raft_learners', 'Learners.', (status) => status.configuration.configuration.learners.size],
  ['raft_format_version', 'Active format version.', (status) => status.configuration.formatVersion],
  [
    'raft_election_timeout_seconds',
    'Time without a leader after which a follower starts an election.',
    (status) => status.electionTimeoutMs / 1_000,
  ],
  [
    'raft_state',
    '1 for the state the node is in.',
    (status) => STATES.map((state) => [state, Number(status.state === state)] as const),
    ['state'],
  ],
  [
    'raft_fault_tolerance',
    'Voters that can still fail without losing the quorum. Reported only by the leader.',
    faultTolerance,
  ],
  [
    'raft_peers',
    'Peers that this node replicates to; 0 unless it is the leader.',
    (status) => peersOf(status).length,
  ],
  [
    'raft_rejected_messages_total',
    'Peer messages that were rejected, by reason.',
    (status) => Object.entries(status.rejectedMessages),
    ['reason'],
  ],
  [
    'atomic_problems',
    'Problems that this member has detected: active, or resolved in the last 15 minutes.',
    problemCounts,
    ['kind', 'state'],
  ],
];

/** A peer that a leader replicates to. */
type Peer = PeerStatus & { readonly leader: NodeStatus };

export const PEER_METRICS: readonly ScrapedMetric<Peer>[] = [
  ['raft_peer_match_index', 'Last index known to be on the peer.', (peer) => peer.matchIndex],
  [
    'raft_peer_lag_entries',
    'Entries that the peer has not yet replicated.',
    ({ leader, matchIndex }) => Math.max(0, leader.lastIndex - matchIndex),
  ],
  [
    'raft_peer_responsive',
    '1 if the peer has recently responded to the leader, otherwise 0.',
    (peer) => Number(isResponsive(peer, peer.leader)),
  ],
  [
    'raft_peer_last_contact_seconds',
    'Time since the peer last responded to this leader. Absent before its first response.',
    ({ lastContactMs }) => (lastContactMs === undefined ? undefined : lastContactMs / 1_000),
  ],
  [
    'raft_peer_in_flight_entries',
    'Entries sent and not acknowledged.',
    (peer) => peer.inFlightEntries,
  ],
  [
    'raft_peer_installing_snapshot',
    '1 while the peer receives a snapshot.',
    (peer) => Number(peer.installingSnapshot),
  ],
];

/** Returns the peers that a node replicates to, by ID. */
export function peersOf(leader: NodeStatus): (readonly [string, Peer])[] {
  const peers = [...leader.stableFollowers, ...leader.unstableFollowers];
  return peers.map(([id, peer]) => [id, { ...peer, leader }]);
}

/** Returns a series for every kind and state, so that Prometheus sees the first problem as a change. */
function problemCounts({ problems }: NodeStatus): (readonly [string, string, number])[] {
  return PROBLEM_KINDS.flatMap((kind) => {
    const found = problems.filter((problem) => problem.kind === kind);
    const active = found.filter((problem) => problem.active).length;
    return [
      [kind, 'active', active],
      [kind, 'resolved', found.length - active],
    ] as const;
  });
}
