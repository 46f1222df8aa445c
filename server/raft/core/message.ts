import type { LogEntry } from './entry.ts';
import type { Incarnation, LogId, LogIndex, PeerId, Term } from '../../../common/model/ids.ts';
import type { ConfigurationRecord, Election } from './membership.ts';

/**
 * The fields common to all messages. `term` is the sender's current term, except in a pre-vote
 * request, where it is the term in which the sender would campaign (dissertation §9.6).
 */
type Envelope = {
  readonly term: Term;
  readonly from: PeerId;
  readonly fromIncarnation: Incarnation;
  readonly to: PeerId;
  /** The incarnation of the intended recipient; undefined if the sender does not know it. */
  readonly toIncarnation: Incarnation | undefined;
};

/**
 * A leader that stepped down for a transfer or for vote(). Its followers may vote for another
 * candidate despite their follower leases (braft: DisruptedLeader; dissertation §3.10).
 */
export type DisruptedLeader = { readonly leader: PeerId; readonly term: Term };

/** The last entry and the configuration that a snapshot covers (§7, figure 13). */
export type SnapshotMeta = {
  readonly lastIncluded: LogId;
  readonly configuration: ConfigurationRecord;
  /** Index of the configuration's log entry; 0 for initial_conf. */
  readonly configurationIndex: LogIndex;
};

/** RequestVote and its pre-vote form (figure 2; dissertation §9.6). */
export type VoteRequest = Envelope & {
  readonly type: 'voteRequest';
  readonly preVote: boolean;
  readonly lastLog: LogId;
  /** The campaign was started by `vote()`: the leader itself may grant it and step down. */
  readonly triggered: boolean;
  readonly disrupted?: DisruptedLeader;
};

export type VoteResponse = Envelope & {
  readonly type: 'voteResponse';
  readonly preVote: boolean;
  /** The term of the request, used to ignore responses to earlier campaigns. */
  readonly requestTerm: Term;
  readonly granted: boolean;
  /** Rejected only because of the follower lease (leader stickiness, dissertation §4.2.3). */
  readonly rejectedByLease: boolean;
  /** Set if the voter was the leader and stepped down for this request. */
  readonly disrupted?: DisruptedLeader;
};

/** AppendEntries (figure 2). A request without entries probes for the match index. */
export type AppendRequest = Envelope & {
  readonly type: 'appendRequest';
  readonly previous: LogId;
  readonly entries: readonly LogEntry[];
  readonly commitIndex: LogIndex;
  /** Only in a probe: the latest elections in the leader's log. */
  readonly elections?: readonly Election[];
};

export type AppendResponse = Envelope & {
  readonly type: 'appendResponse';
  readonly outcome: AppendOutcome;
  /** The follower is in read-only mode, so the leader must stop sending it DATA entries. */
  readonly readonly: boolean;
};

/**
 * The result of an append. A rejection has a hint that lets the leader skip many entries (§5.3).
 */
export type AppendOutcome =
  | { readonly accepted: true; readonly matchIndex: LogIndex }
  | {
      readonly accepted: false;
      /** The `previous.index` of the rejected request, which identifies that request. */
      readonly previousIndex: LogIndex;
      /** Where to probe next: the follower's last entry whose term is not above `previous.term`. */
      readonly hint: LogId;
    };

/** Maintains leadership, confirms reads and carries the commit index. */
export type HeartbeatRequest = Envelope & {
  readonly type: 'heartbeatRequest';
  /** Never above the follower's match index. */
  readonly commitIndex: LogIndex;
  /** The term of the entry at `commitIndex`, or 0 if the leader has compacted it. */
  readonly commitTerm: Term;
  /** An entry that the follower reported and that is not part of the leader's history. */
  readonly conflict?: LogId;
  /** Id of the latest read round, never reused within a term (dissertation §6.4). */
  readonly round: number;
  /** Invalidates every TimeoutNow of this term that has a lower id. */
  readonly transferId: number;
};

export type HeartbeatResponse = Envelope & {
  readonly type: 'heartbeatResponse';
  readonly round: number;
  readonly transferId: number;
  readonly readonly: boolean;
  /** The follower is downloading a snapshot, so the leader need not offer it again. */
  readonly installing: boolean;
  /** How long after the round was sent the follower will not vote for another candidate. */
  readonly followerLeaseMs: number;
  /** The follower has free disk space, so it can take over from a leader whose disk is full. */
  readonly hasSpace: boolean;
  /** The follower lacks the entry at the request's `commitIndex`, which it had acknowledged. */
  readonly regressed?: boolean;
  /** The follower's disk is full or stalled, or its state machine is stalled. */
  readonly impaired?: boolean;
  readonly lastLog: LogId;
  /** The last entry that the follower knows to be committed. */
  readonly committed?: LogId;
  /** The `Election.id` of the terms of `lastLog` and `committed`, if the follower knows it. */
  readonly lastElectionId?: number;
  readonly committedElectionId?: number;
  /** The other voters that do not respond to this follower. Absent if there are none. */
  readonly unreachableVoters?: readonly PeerId[];
};

/** Offers a snapshot. The follower downloads its files using `copyId` (§7; braft's uri). */
export type InstallSnapshotRequest = Envelope & {
  readonly type: 'installSnapshotRequest';
  readonly meta: SnapshotMeta;
  /** Unguessable id under which the sender temporarily serves the snapshot's files. */
  readonly copyId: string;
};

export type InstallSnapshotResponse = Envelope & {
  readonly type: 'installSnapshotResponse';
  readonly accepted: boolean;
  /** If accepted, the follower has durably stored everything up to this index. */
  readonly matchIndex: LogIndex;
};

/** Tells the transferee to campaign immediately (dissertation §3.10). */
export type TimeoutNow = Envelope & {
  readonly type: 'timeoutNow';
  readonly transferId: number;
};

/** Requests the index that a member must apply before it serves a read (dissertation §6.4). */
export type ReadIndexRequest = Envelope & {
  readonly type: 'readIndexRequest';
  /** Identifies the request, together with `epoch`, which differs for each run of the process. */
  readonly requestId: number;
  readonly epoch: number;
};

/** A read index that a quorum confirmed after the request arrived. */
export type ReadIndexResponse = Envelope & {
  readonly type: 'readIndexResponse';
  readonly requestId: number;
  readonly epoch: number;
  readonly index: LogIndex;
};

/** A message between two peers (§5). */
export type Message =
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | HeartbeatRequest
  | HeartbeatResponse
  | InstallSnapshotRequest
  | InstallSnapshotResponse
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexResponse;
