import type { Incarnation, LogIndex, PeerId, Term } from '../../../common/model/ids.ts';

/**
 * The members of a group, as stored in one CONFIGURATION entry (§6; dissertation §4). A node uses a
 * configuration from the moment it appends the entry, unless the entry is later truncated.
 */
export type Configuration = {
  readonly voters: ReadonlySet<PeerId>;
  /** The voters of the old configuration; present only during joint consensus (§6). */
  readonly outgoing?: ReadonlySet<PeerId>;
  /** Members that receive the log but do not count towards a quorum (dissertation §4.2.1). */
  readonly learners: ReadonlySet<PeerId>;
  /**
   * The incarnation (disk) to which each member is bound. Only responses from that incarnation
   * count. For a member that is not bound yet, a leader counts the first incarnation that responds.
   */
  readonly incarnations: ReadonlyMap<PeerId, Incarnation>;
};

/** A configuration and the metadata stored with it in the log and in snapshots. */
export type ConfigurationRecord = {
  readonly configuration: Configuration;
  /** The highest fencing token accepted so far, or 0. A change with a lower token is rejected. */
  readonly fence: number;
  /** The latest operations (at most 64, oldest first), so that a retry returns the first result. */
  readonly operations: readonly ConfigurationOperation[];
  /** The active format version: the newest data format that may be written. Never decreases. */
  readonly formatVersion: number;
  /**
   * The latest terms of the log, oldest first and without gaps. They identify compacted entries. A
   * reset drops the list.
   */
  readonly elections?: readonly Election[];
};

/** The start of a term in the log. */
export type Election = {
  readonly term: Term;
  /** The index of the leader's first entry. */
  readonly index: LogIndex;
  /** A random 32-bit number, which distinguishes two histories that have used the same term. */
  readonly id: number;
};

/** A completed or running membership operation, recorded under its id. */
export type ConfigurationOperation = {
  readonly id: string;
  /** The voters before and after the operation, as returned to the caller. */
  readonly oldVoters: readonly PeerId[];
  readonly newVoters: readonly PeerId[];
};

/** Maximum number of operations that a ConfigurationRecord keeps. */
export const CONFIGURATION_OPERATIONS_MAX = 64;

/** A configuration record with the index of its log entry; 0 for initial_conf. */
export type IndexedConfiguration = ConfigurationRecord & { readonly index: LogIndex };

/** A membership change request (braft: add_peer, remove_peer, change_peers). */
export type MembershipChange = {
  readonly target:
    | { readonly type: 'addVoter'; readonly peer: PeerId }
    | { readonly type: 'removeVoter'; readonly peer: PeerId }
    | { readonly type: 'changeVoters'; readonly voters: ReadonlySet<PeerId> }
    | { readonly type: 'addLearner'; readonly peer: PeerId }
    | { readonly type: 'removeLearner'; readonly peer: PeerId }
    | { readonly type: 'promoteLearner'; readonly peer: PeerId }
    /** Keeps the members and records a new fencing token, when an operator takes over. */
    | { readonly type: 'claimOperator' };
  /** Reject the change unless the latest committed, stable configuration has this index. */
  readonly expectedConfigurationIndex?: LogIndex;
  /** Reject the change if this token is lower than the highest one accepted so far. */
  readonly fence?: number;
  /** Makes the request idempotent: a retry returns the first result and writes nothing. */
  readonly operationId?: string;
};
