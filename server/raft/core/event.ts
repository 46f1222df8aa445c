import type { LogEntry } from './entry.ts';
import type {
  Incarnation,
  LogId,
  LogIndex,
  MonotonicMs,
  PeerId,
  Term,
} from '../../../common/model/ids.ts';
import type { MembershipChange } from './membership.ts';
import type { Message, SnapshotMeta } from './message.ts';

/** Identifies a request; the effect with its result repeats the id. A driver never reuses one. */
export type RequestId = number;

/** One task to replicate (braft Task). */
export type Proposal = {
  readonly requestId: RequestId;
  readonly data: Uint8Array;
  /** Reject the proposal unless the leader is still in this term (braft expected_term). */
  readonly expectedTerm?: Term;
};

/**
 * An input to the core. `now` is the time at which the driver observed the event. Only `tick` fires
 * timers, so after a stall the driver can deliver queued heartbeats before an election timeout.
 */
export type Event =
  | {
      readonly type: 'tick';
      readonly now: MonotonicMs;
      /** How late this tick is. Extends timeouts, but never a lease. */
      readonly lateByMs: number;
    }
  | { readonly type: 'message'; readonly now: MonotonicMs; readonly message: Message }
  | { readonly type: 'propose'; readonly now: MonotonicMs; readonly proposals: readonly Proposal[] }
  | {
      readonly type: 'read';
      readonly now: MonotonicMs;
      readonly requestId: RequestId;
      readonly consistency: ReadConsistency;
    }
  /** All `persist` writes up to `lastLog` are durable; `hardState` is the saved hard state. */
  | { readonly type: 'persisted'; readonly lastLog: LogId; readonly hardState: HardState }
  | { readonly type: 'applied'; readonly index: LogIndex }
  /** The result of a `fetch` effect. `entries` is undefined if they could not be read. */
  | {
      readonly type: 'fetched';
      readonly peer: PeerId;
      readonly entries: readonly LogEntry[] | undefined;
    }
  /** A local snapshot is durable, so the log before it may be compacted. */
  | { readonly type: 'snapshotSaved'; readonly meta: SnapshotMeta }
  /** An offered snapshot has been downloaded to the temporary directory, verified and synced. */
  | ({ readonly type: 'snapshotDownloaded' } & OfferedSnapshot)
  | ({ readonly type: 'snapshotDownloadFailed' } & OfferedSnapshot)
  /** The driver could not perform a `sendSnapshot` effect. */
  | { readonly type: 'snapshotSendFailed'; readonly peer: PeerId }
  /** The transport lost its connection to a peer; messages in flight may be lost. */
  | { readonly type: 'peerUnreachable'; readonly peer: PeerId }
  /** The inbound connection from a peer was closed. */
  | { readonly type: 'peerDisconnected'; readonly peer: PeerId }
  /** A peer announced which format versions it can read. */
  | {
      readonly type: 'peerAnnounced';
      readonly peer: PeerId;
      readonly incarnation: Incarnation;
      readonly formatVersionMax: number;
      readonly formatVersionKept?: number | undefined;
    }
  | {
      readonly type: 'changeMembership';
      readonly now: MonotonicMs;
      readonly requestId: RequestId;
      readonly change: MembershipChange;
    }
  /**
   * braft reset_peers: only this node adopts `voters` and `term`, without consensus. Every entry
   * written afterwards has a later term.
   */
  | {
      readonly type: 'resetPeers';
      readonly now: MonotonicMs;
      readonly requestId: RequestId;
      readonly voters: ReadonlySet<PeerId>;
      readonly term: Term;
      /** A leader of these voters must have a log at least this up to date. */
      readonly lastLog?: LogId;
    }
  /** Rolls back a reset that no log entry reflects yet, restoring the log's configuration. */
  | { readonly type: 'undoReset'; readonly now: MonotonicMs; readonly requestId: RequestId }
  /**
   * braft transfer_leadership_to. Without a target, picks the most up-to-date follower (ANY_PEER).
   */
  | {
      readonly type: 'transferLeadership';
      readonly now: MonotonicMs;
      readonly requestId: RequestId;
      readonly target: PeerId | undefined;
    }
  /** braft vote(): campaign even though the leader is healthy. */
  | {
      readonly type: 'campaign';
      readonly now: MonotonicMs;
      readonly requestId: RequestId;
      readonly electionTimeoutMs: number;
    }
  /** braft reset_election_timeout_ms, both forms (the caller has computed the drift). */
  | {
      readonly type: 'setTiming';
      readonly now: MonotonicMs;
      readonly electionTimeoutMs: number;
      readonly clockDriftMaxMs: number;
    }
  | { readonly type: 'setReadonly'; readonly now: MonotonicMs; readonly readonly: boolean }
  /** Removes the entries up to `lastRemoved` to free space, as far as the snapshot covers them. */
  | { readonly type: 'compactLog'; readonly lastRemoved: LogIndex }
  /** Reports whether the disk has free space for more entries. */
  | { readonly type: 'setSpace'; readonly hasSpace: boolean }
  /** Reports whether the disk is full or stalled, or the state machine is stalled. */
  | { readonly type: 'setImpaired'; readonly impaired: boolean }
  /** Reports the other voters that do not respond to this follower. */
  | { readonly type: 'setUnreachable'; readonly voters: readonly PeerId[] }
  /**
   * Step down because of a shutdown or an error. `wakeSuccessor` makes a follower campaign at once.
   */
  | { readonly type: 'resign'; readonly now: MonotonicMs; readonly wakeSuccessor: boolean };

/**
 * How a read is confirmed.
 * - `linearizable`: the leader confirms its leadership with a heartbeat round.
 * - `lease`: skips the round while the leader lease is valid; otherwise like `linearizable`.
 * - `member`: linearizable, but any member may serve it after getting the leader's read index.
 */
export type ReadConsistency = 'linearizable' | 'lease' | 'member';

/** Identifies a snapshot offer. `copyId` distinguishes offers that end at the same entry. */
export type OfferedSnapshot = { readonly meta: SnapshotMeta; readonly copyId: string };

/** Persistent state besides the log. A node that lost it could vote twice in a term (figure 2). */
export type HardState = {
  readonly term: Term;
  readonly votedFor: PeerId | undefined;
  /** The incarnation of the candidate that received the vote. */
  readonly votedIncarnation: Incarnation | undefined;
};
