import type { Incarnation, Lineage, LogIndex, PeerId, Term } from '../../../common/model/ids.ts';
import type { Problem } from '../../../common/model/problem.ts';
import type { IndexedConfiguration } from '../core/membership.ts';
import type { ResetPhase } from '../storage/meta/identity-storage.ts';

/**
 * A node's role, or why it has none (braft State). In three states that braft lacks, the node runs
 * but serves no requests: `superseded` (the group was reset without it), `closed` (its reset is being
 * undone) and `conflict` (its committed entries differ from the leader's).
 */
export type NodeState =
  | 'leader'
  | 'transferring'
  | 'candidate'
  | 'follower'
  | 'superseded'
  | 'closed'
  | 'conflict'
  | 'error'
  | 'uninitialized'
  | 'shutting'
  | 'shutdown';

/** braft's LeaderLeaseStatus. The term and epoch are meaningful only in the state `valid`. */
export type LeaderLeaseStatus = {
  readonly state: 'disabled' | 'expired' | 'notReady' | 'valid';
  readonly term: Term;
  /** Incremented each time the node starts to lead, including after a failed transfer. */
  readonly leaseEpoch: number;
};

/** The leader's replication state for one peer (braft PeerStatus). */
export type PeerStatus = {
  /** The incarnation bound to this peer, or else the first one observed; undefined until then. */
  readonly incarnation: Incarnation | undefined;
  readonly valid: boolean;
  readonly installingSnapshot: boolean;
  /** The leader is backing off before its next probe. */
  readonly blocking: boolean;
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  /** Milliseconds since the peer's last response; undefined before the first. */
  readonly lastContactMs: number | undefined;
  readonly inFlightEntries: number;
  /** First index not sent to a read-only peer; 0 when writable. */
  readonly readonlyIndex: number;
  readonly consecutiveErrors: number;
  /** The peer reports a full or stalled disk, or a stalled state machine. */
  readonly impaired: boolean;
  /** The peer acknowledges new entries within the stall timeout and has lost none. */
  readonly keepsUp: boolean;
  /** The other voters that do not respond to the peer, and the peer itself if no voter does. */
  readonly unreachableVoters: readonly PeerId[];
};

/** The phase of a planned reset on one member. */
export type ResetStatus = {
  readonly planHash: string;
  readonly phase: 'prepared' | Exclude<ResetPhase, 'reopened'>;
};

/** The status of a node (braft NodeStatus). The follower maps are filled only on the leader. */
export type NodeStatus = {
  readonly state: NodeState;
  readonly peer: PeerId;
  readonly leader: PeerId | undefined;
  readonly readonly: boolean;
  readonly term: Term;
  readonly committedIndex: LogIndex;
  readonly knownAppliedIndex: LogIndex;
  /** The index of the first pending task, or 0. */
  readonly pendingIndex: number;
  readonly pendingTasks: number;
  /** The index of the entry being applied, or 0. */
  readonly applyingIndex: number;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly diskIndex: LogIndex;
  /** The volume has no space for new entries, so a leader rejects tasks with ENOSPC. */
  readonly diskFull: boolean;
  /** This node's disk is full or stalled, or its state machine is stalled. */
  readonly impaired: boolean;
  readonly snapshotIndex: LogIndex;
  readonly snapshotTerm: Term;
  readonly snapshotActivity: 'idle' | 'saving' | 'downloading' | 'loading';
  readonly configuration: IndexedConfiguration;
  /** Index of the last committed, stable configuration. */
  readonly committedConfigurationIndex: LogIndex;
  readonly changeStage: 'none' | 'catchingUp' | 'joint' | 'stable';
  readonly stableFollowers: ReadonlyMap<PeerId, PeerStatus>;
  /** Peers that are catching up and are not yet members. */
  readonly unstableFollowers: ReadonlyMap<PeerId, PeerStatus>;
  readonly identity: {
    readonly clusterId: string;
    readonly incarnation: Incarnation;
    readonly lineage: Lineage | undefined;
    readonly joined: boolean;
    /** The lineage that replaced this disk's in a planned reset without it. */
    readonly supersededBy: Lineage | undefined;
    /** The planned reset in progress on this member, if any. */
    readonly reset: ResetStatus | undefined;
  };
  /** The candidate that this node voted for in `term`. */
  readonly votedFor: PeerId | undefined;
  /** Milliseconds until each timer fires; undefined if it is stopped. */
  readonly timers: {
    readonly electionMs: number | undefined;
    readonly voteMs: number | undefined;
    readonly stepDownMs: number | undefined;
    readonly snapshotMs: number | undefined;
  };
  /** What each timer is set to, in milliseconds. Those of elections add a random delay to it. */
  readonly timeouts: Readonly<Record<keyof NodeStatus['timers'], number>>;
  readonly electionTimeoutMs: number;
  /** On a follower, milliseconds since the last message from the leader. */
  readonly lastLeaderContactMs: number | undefined;
  /** The number of rejected peer messages since startup, by reason. */
  readonly rejectedMessages: Readonly<Record<string, number>>;
  /** The active and the recently resolved problems of this member. */
  readonly problems: readonly Problem[];
};
