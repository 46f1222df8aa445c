import type { PeerId } from '../../../common/model/ids.ts';
import type { step } from '../core/step.ts';
import type { NodeStorage } from '../storage/node-storage.ts';
import type { Transport } from '../transport/transport.ts';
import type { Clock } from '../clock/clock.ts';
import type { Logger } from '../../../common/logging/logger.ts';
import type { Problems } from './health/problems.ts';
import type { CopySnapshot } from './snapshot/executor.ts';
import type { StateMachine } from './state-machine.ts';

/** The options of a node (braft NodeOptions). Names that end in `Ms` are in milliseconds. */
export type NodeOptions<Context> = {
  readonly stateMachine: StateMachine<Context>;
  readonly storage: NodeStorage;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Lets the application add its own problems to the node's status. */
  readonly problems?: Problems;
  /** The seed for the election timer's jitter. */
  readonly seed: number;
  /** The voters of a new group (braft initial_conf). May be empty. */
  readonly initialVoters: ReadonlySet<PeerId>;
  /**
   * `new`: the whole group starts for the first time, so an empty disk that is listed in
   * `initialVoters` may vote immediately. `existing` (default): an empty disk waits until a leader
   * adds it.
   */
  readonly initialState?: 'new' | 'existing';
  /** Downloads snapshots from other nodes. If absent, this node cannot install snapshots. */
  readonly copySnapshot?: CopySnapshot;
  /** Generates unguessable IDs for snapshot downloads. Default: 128 random bits. */
  readonly newCopyId?: () => string;
  /** Replaces the core's `step`, for tests that inject bugs. */
  readonly step?: typeof step;
  /** Time without a leader before an election, plus up to 50 % jitter. Default: 1000. */
  readonly electionTimeoutMs?: number;
  /** The maximum clock drift during one lease. Used only with `leaderLease`. Default: 1000. */
  readonly clockDriftMaxMs?: number;
  /** Allows reads under the leader lease (braft raft_enable_leader_lease). Default: false. */
  readonly leaderLease?: boolean;
  /**
   * How long a new peer may be unreachable while it catches up. Default: 0, the election timeout.
   * A peer that is connected but silent gets at least six seconds more, because its disk may be slow.
   */
  readonly catchUpTimeoutMs?: number;
  /** The total time that a new peer has to catch up. Default: 10 minutes. */
  readonly catchUpTotalTimeoutMs?: number;
  /** A peer is caught up when it lags by at most this many entries. Default: 1000. */
  readonly catchUpMarginEntries?: number;
  /**
   * The interval between snapshots; 0 disables periodic snapshots. Default: 1 hour. Intervals are
   * skipped while the state machine's `snapshotBytes` is large and the log grows little.
   */
  readonly snapshotIntervalMs?: number;
  /**
   * Saves a snapshot when the log has grown by this many bytes and by the state machine's
   * `snapshotBytes`; 0 disables this trigger. Default: 64 MiB.
   */
  readonly snapshotLogBytes?: number;
  /**
   * The pause between two passes of the scrub, which verifies the node's files and repairs them from
   * memory; 0 disables periodic passes. Default: 1 minute.
   */
  readonly scrubIntervalMs?: number;
  /** `apply` fails with EBUSY above this many unapplied tasks. Default: 100,000. */
  readonly pendingTasksMax?: number;
  /** `apply` fails with EBUSY above this many unapplied payload bytes. Default: 64 MiB. */
  readonly pendingBytesMax?: number;
  /** The maximum size of an append request (braft raft_max_body_size). Default: 512 KiB. */
  readonly appendBytesMax?: number;
  /** The maximum number of unacknowledged entries per peer. Default: 4096. */
  readonly inFlightEntriesMax?: number;
  /** The maximum number of unacknowledged bytes per peer. Default: 8 MiB. */
  readonly inFlightBytesMax?: number;
  /** The size of the applied entries that stay in memory; older ones are read from disk. Default: 32 KiB. */
  readonly recentBytesMax?: number;
  /**
   * The newest version of your entries and snapshots that this program can read. The leader raises
   * the group's version (`formatStatus`) once every member supports it. From then on, a node with a
   * lower value cannot start or be added. Default: 1.
   */
  readonly formatVersionMax?: number;
  /**
   * While this node is a member, the group's version is not raised above this one, so that you can
   * return to an older program. A group that already has a later version keeps it. Default: no limit.
   */
  readonly formatVersionKept?: number | undefined;
  /**
   * The version in which a new group starts, limited to `formatVersionMax`. The transport rejects
   * servers whose `formatVersionMax` is lower. Default: 1.
   */
  readonly formatVersionMin?: number;
  /** The first release of your program that has `formatVersionMin`. Errors tell older servers to install it. */
  readonly oldestRelease?: string;
};

/** One task to replicate (braft Task). Do not modify `data` after passing it to `apply`. */
export type Task<Context> = {
  /** The command, in an encoding of your choice. */
  readonly data: Uint8Array;
  /** Returned by the apply iterator's `context()` on this node. Not replicated. */
  readonly context?: Context;
  /** The task is rejected with EPERM unless the leader is in this term. */
  readonly expectedTerm?: number;
};
