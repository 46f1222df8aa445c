import type { LogWrite } from './entry.ts';
import type { HardState, RequestId } from './event.ts';
import type { Incarnation, LogId, LogIndex, PeerId, Term } from '../../../common/model/ids.ts';
import type { IndexedConfiguration } from './membership.ts';
import type { Message, SnapshotMeta } from './message.ts';
import type { Rejection } from '../../../common/model/rejection.ts';

/**
 * An action that the driver must perform. Effects are performed in order, except that messages may
 * be sent earlier. The core itself never accesses the disk, the network or the clock.
 *
 * All `persist` and `install` effects of a node form one FIFO queue. The driver reports each with a
 * `persisted` event once it is durable. An empty write completes together with the previous one.
 */
export type Effect =
  | {
      readonly type: 'persist';
      /** Saved before the log write, if present. */
      readonly hardState?: HardState;
      /** The truncation, then the append. */
      readonly write: LogWrite;
      /** Messages to send only after the hard state and the write are durable (figure 2). */
      readonly thenSend: readonly Message[];
    }
  /**
   * Make the downloaded snapshot the latest one, drop the log up to it (the whole log if
   * `resetLog`), then send `thenSend`. The state machine must load the snapshot before it applies
   * any later entry (§7).
   */
  | {
      readonly type: 'install';
      readonly meta: SnapshotMeta;
      readonly resetLog: boolean;
      readonly hardState?: HardState;
      readonly thenSend: readonly Message[];
    }
  /** Entries before `firstKept` may be deleted from the log at any time. */
  | { readonly type: 'compact'; readonly firstKept: LogIndex }
  | { readonly type: 'send'; readonly message: Message }
  /** Entries up to `index` are committed: apply them in order. */
  | { readonly type: 'commit'; readonly index: LogIndex }
  /** Read entries from disk for a follower that needs entries no longer held in memory. */
  | {
      readonly type: 'fetch';
      readonly peer: PeerId;
      readonly from: LogIndex;
      readonly to: LogIndex;
      readonly bytesMax: number;
    }
  /** Offer the latest snapshot to a follower that needs compacted entries. */
  | {
      readonly type: 'sendSnapshot';
      readonly to: PeerId;
      readonly toIncarnation: Incarnation | undefined;
      readonly term: Term;
    }
  /** Download an offered snapshot from the leader. A newer offer replaces an older one. */
  | {
      readonly type: 'downloadSnapshot';
      readonly meta: SnapshotMeta;
      readonly from: PeerId;
      readonly copyId: string;
    }
  | { readonly type: 'proposed'; readonly requestId: RequestId; readonly id: LogId }
  /** The read may be served once `index` is applied (dissertation §6.4). */
  | {
      readonly type: 'readReady';
      readonly requestId: RequestId;
      readonly index: LogIndex;
      /** The lease confirmed the read. Check the lease again just before responding. */
      readonly byLease: boolean;
    }
  /** A request was rejected. It has no effect unless `rejection.outcome` is `unknown`. */
  | { readonly type: 'rejected'; readonly requestId: RequestId; readonly rejection: Rejection }
  /** An admin request succeeded: a change committed, a transfer started, a reset was applied. */
  | {
      readonly type: 'done';
      readonly requestId: RequestId;
      /** For membership changes: the voters before and after. */
      readonly oldVoters?: readonly PeerId[];
      readonly newVoters?: readonly PeerId[];
    }
  | RoleChanged
  | LogRegressed
  | HistoryConflict
  /** The active configuration changed through an append, a truncation, a reset or a snapshot. */
  | { readonly type: 'configurationChanged'; readonly configuration: IndexedConfiguration }
  /** A message for the server's log. */
  | {
      readonly type: 'note';
      readonly level: 'info' | 'warn' | 'error';
      readonly message: string;
      readonly fields: Readonly<Record<string, string | number | boolean>>;
    };

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader' | 'transferring';

/** The node's role, term or known leader changed. */
export type RoleChanged = {
  readonly type: 'roleChanged';
  readonly role: Role;
  readonly previousRole: Role;
  readonly term: Term;
  readonly leader: PeerId | undefined;
  readonly previousLeader: PeerId | undefined;
  readonly reason: Rejection;
  /** Set for a leader: the first entry of its term, which must be applied before it serves. */
  readonly startIndex?: LogIndex;
};

/** The log of `peer`, a follower or this node itself, lacks entries that it had acknowledged. */
export type LogRegressed = {
  readonly type: 'logRegressed';
  readonly peer: PeerId;
  readonly acknowledged: LogIndex;
};

/**
 * The leader's history lacks `entry`, which this node must keep. The node has rejected the leader's
 * message. The driver must isolate it, so that no later message replaces the entry.
 */
export type HistoryConflict = {
  readonly type: 'historyConflict';
  readonly leader: PeerId;
  readonly term: Term;
  readonly entry: LogId;
};
