import type { Incarnation, Lineage, LogId, PeerId, Term } from '../../../../common/model/ids.ts';

/** The parameters of a planned reset. Every surviving member receives the same values. */
export type ResetOrder = {
  /** Identifies the recovery plan. */
  readonly planHash: string;
  readonly lineage: Lineage;
  readonly voters: readonly PeerId[];
  /** Higher than every term that a survivor has seen, so that new entries supersede old ones. */
  readonly term: Term;
  /** The last entry of the longest surviving log. A leader of the new lineage must have it. */
  readonly lastLog: LogId;
  /** Set if staged data replaces the member's. Once it is `due`, the next start installs it. */
  readonly replacement?: 'staged' | 'due';
};

/**
 * The phase of a committed planned reset.
 *
 * - committed: the node serves only reads.
 * - closed: the reset was aborted, and the node exchanges no messages with its peers.
 * - undoing: the next start restores the safety copy.
 * - reopened: the reset is final, and the node accepts writes.
 */
export type ResetPhase = 'committed' | 'closed' | 'undoing' | 'reopened';

/** The `leader` of `term` lacked `entry`, which this disk holds and must keep. */
export type Conflict = { readonly leader: string; readonly term: Term; readonly entry: LogId };

/**
 * The identity of a data directory (identity.json; not in braft). It is created once and synced
 * before the node sends its first message.
 */
export type Identity = {
  /** The cluster that owns the disk; empty until known. Other clusters' requests are rejected. */
  readonly clusterId: string;
  readonly group: string;
  readonly peer: string;
  readonly incarnation: Incarnation;
  /** The lineage of the data; undefined until the group starts or a leader first appends. */
  readonly lineage: Lineage | undefined;
  /**
   * A peer has addressed the disk by its incarnation, or its own configuration lists that
   * incarnation. From then on the node rejects requests that omit the incarnation.
   */
  readonly bound: boolean;
  /** The node may vote and campaign: it was bootstrapped, adopted, reset or added by a leader. */
  readonly joined: boolean;
  /**
   * The last reset_peers on this disk, if any. Its voters are active until the log holds a
   * configuration of `term` or later.
   */
  readonly reset:
    | {
        readonly voters: readonly PeerId[];
        readonly term: Term;
        /** For a planned reset: the plan, the previous lineage and the current phase. */
        readonly planned?: {
          readonly planHash: string;
          readonly from: Lineage;
          readonly lastLog: LogId;
          readonly phase: ResetPhase;
          /** The data was replaced, so only the safety copy can undo the reset. */
          readonly isReplaced?: true;
        };
      }
    | undefined;
  /** The lineage that replaced this disk's in a reset without it. The node serves no requests. */
  readonly supersededBy: Lineage | undefined;
  /**
   * A planned reset that awaits commit or abort. Until then the node is isolated from its peers.
   */
  readonly prepared: ResetOrder | undefined;
  /** Isolates the node from its peers and clients until a reset or a fresh start. */
  readonly conflict?: Conflict | undefined;
  /** The longest follower lease granted to a leader, in milliseconds (follower-lease.ts). */
  readonly followerLeaseMs?: number;
};

export type IdentityStorage = {
  readonly current: () => Identity;
  /**
   * Merges `changes` and resolves when they are durable.
   *
   * @throws RaftError EIO.
   */
  update(changes: Partial<Omit<Identity, 'incarnation'>>): Promise<void>;
  /** Resolves when all pending updates have succeeded or failed. */
  readonly settled?: () => Promise<void>;
};
