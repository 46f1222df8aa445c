import type {
  RecoveryPlan,
  RecoveryReplica,
  RecoverySpec,
  RecoveryState,
  RecoveryStatus,
} from '../api/atomic-cluster-recovery.ts';
import type { Inventory, LogPosition } from './inventory/inventory.ts';

/**
 * What one pass sees of a recovery and its cluster: plain data, read just before. Spec and status are
 * of one version of the resource.
 */
export type RecoveryLook = {
  readonly name: string;
  readonly generation: number;
  readonly spec: RecoverySpec;
  /** A cache, which may be old or gone: the disks are the truth. */
  readonly status: RecoveryStatus;
  /** An older recovery of the same cluster that is not at its end. */
  readonly olderUnfinished: string | undefined;
  /** What the pass before asked of the servers; undefined: nothing, or it is not remembered. */
  readonly lastCall: LastCall | undefined;
  /** Undefined: there is no such AtomicCluster. */
  readonly cluster: ClusterSeen | undefined;
  readonly inventory: Inventory;
  readonly assessment: Assessment;
  /** Why the approval that spec holds does not count for the plan in status. */
  readonly approvalRefusal: ApprovalRefusal | undefined;
  /** What the leader says, confirmed by a quorum; undefined when nobody answers as leader. */
  readonly group: GroupSeen | undefined;
  /** Wall clock, ISO 8601. */
  readonly now: string;
};

export type ClusterSeen = {
  readonly paused: boolean;
  readonly hibernate: boolean;
  readonly deleting: boolean;
  readonly mode: 'PlanOnly' | 'Disabled';
  readonly graceMs: number;
  readonly noLeaderForMs: number;
  /** Members that the cluster is to have. */
  readonly replicas: number;
};

export type GroupSeen = {
  readonly lineage: string;
  /** Ordinal. */
  readonly leader: number | undefined;
  readonly term: number;
  readonly commitIndex: number;
  readonly voters: readonly {
    readonly ordinal: number;
    readonly participating: boolean;
    readonly stateHash?: { readonly hash: string; readonly index: number } | undefined;
  }[];
};

/** What the facts of one look come to. Disks that are only PREPARED count as what they were before. */
export type Assessment = {
  readonly replicas: readonly RecoveryReplica[];
  readonly outcome:
    | { readonly type: 'planned'; readonly plan: ProposedPlan }
    /** Somebody must bring a member back first, or name it as given up. */
    | {
        readonly type: 'incomplete';
        readonly message: string;
        readonly losslessAlternatives: readonly string[];
      }
    /** A majority is there. */
    | { readonly type: 'notNeeded'; readonly message: string }
    /** No plan can be made of what was asked for. */
    | { readonly type: 'refused'; readonly message: string };
};

/** A plan; until when it holds is for whoever keeps it. */
export type ProposedPlan = Omit<RecoveryPlan, 'expiresAt'>;

export type ApprovalRefusal = {
  readonly reason: 'WrongHash' | 'Expired' | 'NotAccepted' | 'ApprovalUnguarded';
  readonly message: string;
};

/** A call, and of its failures the one that says most. */
export type LastCall = {
  readonly type: ResetCall['type'];
  readonly planHash: string;
  /** Ordinals that it went to. */
  readonly members: readonly number[];
  readonly failure: CallFailure | undefined;
};

export type CallFailure = {
  /** Name of the member. */
  readonly member: string;
  readonly code: string;
  readonly message: string;
  /** The server answered, and certainly did nothing; false: it may have. */
  readonly refused: boolean;
};

/** One call to several servers; each may be repeated. */
export type ResetCall = {
  readonly planHash: string;
  /** Ordinals. */
  readonly members: readonly number[];
} & (
  | { readonly type: 'prepare'; readonly requests: readonly PrepareRequest[] }
  | { readonly type: 'commit' | 'reopen' | 'close' | 'undo' }
);

/** PrepareResetRequest of cli.proto for one member; the group is the only one there is. */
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
  /** The end of the log that the group goes on with. */
  readonly lastLog: LogPosition;
};

/** Why an approval, or what spec asks for, is not acted on. */
export type RefusalReason = ApprovalRefusal['reason'] | 'FactsChanged' | 'Rejected';

/**
 * Where a recovery stands and the one call that comes next. State and plan are to be noted in the
 * status, against the version of the resource that was looked at, before the call is made: whoever
 * comes after a crash must know that it may have been made.
 */
export type RecoveryStep = {
  readonly state: RecoveryState;
  readonly message: string;
  readonly replicas: readonly RecoveryReplica[];
  readonly plan: RecoveryPlan | undefined;
  readonly call: ResetCall | undefined;
  readonly refused: RefusalReason | undefined;
  /** It is at its end: nothing is ever done for it again. */
  readonly finished: boolean;
  /** Look again after this long even if nothing is heard. */
  readonly requeueAfterMs: number;
};
