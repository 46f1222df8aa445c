import { Counter, Gauge, type Registry } from 'prom-client';
import type { RouterStats } from '../../atomic/forwarding/router.ts';
import {
  faultTolerance,
  isResponsive,
  type NodeState,
  type NodeStatus,
  type PeerStatus,
} from '../../raft/index.ts';

/** The current measurements of one group on this server. */
export type GroupMeasurements = {
  readonly group: string;
  readonly status: NodeStatus;
  readonly appliedOperations: number;
  readonly routing: RouterStats;
};

type Measure = () => readonly GroupMeasurements[];

const STATES: readonly NodeState[] = [
  ...(['leader', 'transferring', 'candidate', 'follower', 'superseded', 'closed'] as const),
  ...(['conflict', 'error', 'uninitialized', 'shutting', 'shutdown'] as const),
];

/** Gauges read from a node's status at each scrape, as [name, help, value]. */
const STATUS_GAUGES: readonly (readonly [string, string, (status: NodeStatus) => number])[] = [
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
];

/**
 * Gauges that a leader reports for each peer, as [name, help, value]. An undefined value is
 * omitted.
 */
const PEER_GAUGES: readonly (readonly [
  string,
  string,
  (progress: PeerStatus, status: NodeStatus) => number | undefined,
])[] = [
  [
    'raft_peer_match_index',
    'Last index known to be on the peer.',
    (progress) => progress.matchIndex,
  ],
  [
    'raft_peer_lag_entries',
    'Entries that the peer has not yet replicated.',
    (progress, status) => Math.max(0, status.lastIndex - progress.matchIndex),
  ],
  [
    'raft_peer_responsive',
    '1 if the peer has recently responded to the leader, otherwise 0.',
    (progress, status) => Number(isResponsive(progress, status)),
  ],
  [
    'raft_peer_last_contact_seconds',
    'Time since the peer last responded to this leader. Absent before its first response.',
    ({ lastContactMs }) => (lastContactMs === undefined ? undefined : lastContactMs / 1_000),
  ],
  [
    'raft_peer_in_flight_entries',
    'Entries sent and not acknowledged.',
    (progress) => progress.inFlightEntries,
  ],
  [
    'raft_peer_installing_snapshot',
    '1 while the peer receives a snapshot.',
    (progress) => Number(progress.installingSnapshot),
  ],
];

/** Registers the metrics that are read from the groups. `measure` is called at each scrape. */
export function addStatusMetrics(registry: Registry, measure: Measure): void {
  addStatusGauges(registry, measure);
  addFaultTolerance(registry, measure);
  addPeerGauges(registry, measure);
  addCounts(registry, measure);
}

function addStatusGauges(registry: Registry, measure: Measure): void {
  const registers = [registry];
  for (const [name, help, valueOf] of STATUS_GAUGES) {
    const labelNames = ['group'];
    const gauge: Gauge = new Gauge({
      name,
      help,
      labelNames,
      registers,
      collect: () => {
        for (const { group, status } of measure()) gauge.set({ group }, valueOf(status));
      },
    });
  }
  const state: Gauge = new Gauge({
    name: 'raft_state',
    help: '1 for the state the node is in.',
    labelNames: ['group', 'state'],
    registers,
    collect: () => {
      for (const { group, status } of measure()) {
        for (const each of STATES) state.set({ group, state: each }, Number(status.state === each));
      }
    },
  });
  const nodes: Gauge = new Gauge({
    name: 'raft_nodes',
    help: 'Nodes in this process.',
    registers,
    collect: () => {
      nodes.set(measure().length);
    },
  });
}

function addFaultTolerance(registry: Registry, measure: Measure): void {
  const gauge: Gauge = new Gauge({
    name: 'raft_fault_tolerance',
    help: 'Voters that can still fail without losing the quorum. Reported only by the leader.',
    labelNames: ['group'],
    registers: [registry],
    collect: () => {
      gauge.reset();
      for (const { group, status } of measure()) {
        const tolerance = faultTolerance(status);
        if (tolerance !== undefined) gauge.set({ group }, tolerance);
      }
    },
  });
}

function addPeerGauges(registry: Registry, measure: Measure): void {
  const registers = [registry];
  const peersOf = ({ stableFollowers, unstableFollowers }: NodeStatus) => [
    ...stableFollowers,
    ...unstableFollowers,
  ];
  const peers: Gauge = new Gauge({
    name: 'raft_peers',
    help: 'Peers that this node replicates to; 0 unless it is the leader.',
    labelNames: ['group'],
    registers,
    collect: () => {
      for (const { group, status } of measure()) peers.set({ group }, peersOf(status).length);
    },
  });
  for (const [name, help, valueOf] of PEER_GAUGES) {
    const gauge: Gauge = new Gauge({
      name,
      help,
      labelNames: ['group', 'peer'],
      registers,
      collect: () => {
        // Drop the series of removed peers, and all series when this node is no longer the leader.
        gauge.reset();
        for (const { group, status } of measure()) {
          for (const [peer, progress] of peersOf(status)) {
            const value = valueOf(progress, status);
            if (value !== undefined) gauge.set({ group, peer }, value);
          }
        }
      },
    });
  }
}

function addCounts(registry: Registry, measure: Measure): void {
  const registers = [registry];
  const rejected: Counter = new Counter({
    name: 'raft_rejected_messages_total',
    help: 'Peer messages that were rejected, by reason.',
    labelNames: ['group', 'reason'],
    registers,
    collect: () => {
      rejected.reset();
      for (const { group, status } of measure()) {
        for (const [reason, count] of Object.entries(status.rejectedMessages)) {
          rejected.inc({ group, reason }, count);
        }
      }
    },
  });
  const applied: Counter = new Counter({
    name: 'atomic_applied_operations_total',
    help: 'Operations applied.',
    labelNames: ['group'],
    registers,
    collect: () => {
      applied.reset();
      for (const each of measure()) applied.inc({ group: each.group }, each.appliedOperations);
    },
  });
}
