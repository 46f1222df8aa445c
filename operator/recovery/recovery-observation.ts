import type {
  RecoveryPlan,
  RecoveryReplica,
  RecoverySpec,
  RecoveryState,
  RecoveryStatus,
} from '../api/atomic-cluster-recovery.ts';
import type { RaiseSpec } from '../api/cluster/backup-spec.ts';
import type { Inventory, LogPosition } from './inventory/inventory.ts';

/**
 * What one reconciliation observes of a recovery and its cluster. Plain data; `spec` and `status`
 * come from the same resource version.
 */
export type RecoveryObservation = {
  /** True if the object is a copy of an earlier recovery, as after a namespace restore. */
  readonly isRestored?: boolean;
  readonly name: string;
  readonly spec: RecoverySpec;
  /** May be stale or missing. The disks are authoritative. */
  readonly status: RecoveryStatus;
  /** Name of an older, unfinished recovery of the same cluster. */
  readonly olderUnfinished: string | undefined;
  /**
   * The previous reconciliation's call; undefined if it made none or the operator has restarted.
   */
  readonly lastCall: LastCall | undefined;
  readonly cluster: ObservedCluster;
  readonly inventory: Inventory;
  readonly assessment: Assessment;
  /** Set if a backup replaces the data. */
  readonly fromBackup?: {
    /** The time since the recovery was created. */
    readonly ageMs: number;
    readonly isVerifying: boolean;
    /** Describes the Job that must succeed before the recovery leaves Approved or ReadOnly. */
    readonly pending: string | undefined;
  };
  /** A warning for the plan, while it is unknown whether a backup is newer than the survivors. */
  readonly uncheckedBackups?: string;
  /** Why the approval in `spec` is not valid for the plan in `status`. */
  readonly approvalRejection: ApprovalRejection | undefined;
  /** The leader's view, confirmed by a quorum; undefined if no member responds as leader. */
  readonly group: ObservedRecoveryGroup | undefined;
  /** Wall clock, ISO 8601. */
  readonly now: string;
};

export type ObservedCluster = {
  readonly paused: boolean;
  readonly hibernate: boolean;
  readonly deleting: boolean;
  readonly graceMs: number;
  readonly noLeaderForMs: number;
  /** True if Kubernetes reports a majority of the voters as ready, so that they have a leader. */
  readonly isMajorityReady?: boolean;
  /** Desired number of members. */
  readonly replicas: number;
  /** Ordinals of the pods that lack the rules of `spec.sequences`. */
  readonly withoutRules?: readonly number[];
};

export type ObservedRecoveryGroup = {
  readonly lineage: string;
  /** The leader's ordinal. */
  readonly leader: number | undefined;
  readonly term: number;
  readonly commitIndex: number;
  readonly voters: readonly {
    readonly ordinal: number;
    readonly participating: boolean;
    readonly stateHash?: { readonly hash: string; readonly index: number } | undefined;
  }[];
};

/** The result of assessing an inventory. PREPARED disks count as unchanged. */
export type Assessment = {
  readonly replicas: readonly RecoveryReplica[];
  readonly outcome:
    | { readonly type: 'planned'; readonly plan: ProposedPlan }
    /** An administrator must first restore a member or list it in acceptMissing. */
    | {
        readonly type: 'incomplete';
        readonly message: string;
        readonly losslessAlternatives: readonly string[];
        /** The members that prevent a plan until they are in acceptMissing, except those that are starting. */
        readonly missing?: readonly string[];
      }
    /** A majority is available. */
    | { readonly type: 'notNeeded'; readonly message: string }
    /** The spec names survivors that cannot be used. */
    | { readonly type: 'rejected'; readonly message: string };
};

/** A plan without its expiry time, which is set when the plan is recorded. */
export type ProposedPlan = Omit<RecoveryPlan, 'expiresAt'>;

export type ApprovalRejection = {
  readonly reason: 'WrongHash' | 'Expired' | 'NotAccepted' | 'ApprovalUnguarded';
  readonly message: string;
};

/** A call that was made, with its most informative failure. */
export type LastCall = {
  readonly type: ResetCall['type'];
  readonly planHash: string;
  /** Ordinals of the members that were called. */
  readonly members: readonly number[];
  readonly failure: CallFailure | undefined;
};

export type CallFailure = {
  /** Name of the member. */
  readonly member: string;
  readonly code: string;
  readonly message: string;
  /**
   * True if the server responded and certainly did nothing; false if the call may have taken
   * effect.
   */
  readonly rejected: boolean;
};

/** An idempotent call to several servers. */
export type ResetCall = {
  readonly planHash: string;
  /** Ordinals of the members to call. */
  readonly members: readonly number[];
} & (
  | { readonly type: 'prepare'; readonly requests: readonly PrepareRequest[] }
  | {
      readonly type: 'raise';
      readonly lineage: string;
      readonly raises: readonly RaiseSpec[];
      readonly requireMatch: boolean;
    }
  | { readonly type: 'commit' | 'reopen' | 'close' | 'undo' }
);

/** The PrepareResetRequest (cli.proto) for one member, without the group, as there is only one. */
export type PrepareRequest = {
  readonly ordinal: number;
  readonly peerId: string;
  readonly planHash: string;
  readonly lineage: string;
  readonly newPeers: readonly string[];
  readonly term: number;
  readonly expectedIncarnation: string;
  readonly expectedLineage: string;
  readonly expectedLastLog: LogPosition;
  /** The end of the log that the recovered group continues with. */
  readonly lastLog: LogPosition;
  readonly replacesData?: true;
};

/** Why an approval, the requested survivors or the raises were rejected. */
export type RejectionReason = ApprovalRejection['reason'] | 'FactsChanged' | 'Rejected';

/**
 * The state of a recovery and the next call to make. The state and plan must be written to the
 * status, conditional on the observed resource version, before the call is made. After a crash, the
 * next operator then knows that the call may have been made.
 */
export type RecoveryStep = {
  /** Set while unread disks prevent a plan. */
  readonly losslessAlternatives?: string[] | undefined;
  readonly missing?: string[] | undefined;
  readonly state: RecoveryState;
  readonly message: string;
  readonly replicas: readonly RecoveryReplica[];
  readonly plan: RecoveryPlan | undefined;
  readonly call: ResetCall | undefined;
  readonly rejected: RejectionReason | undefined;
  /** The recovery is in a final state and needs no further action. */
  readonly finished: boolean;
  /** Reconcile again after this many milliseconds, even without an event. */
  readonly requeueAfterMs: number;
};
