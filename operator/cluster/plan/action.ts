import type { RestoreStatus } from '../../api/cluster/backup-spec.ts';
import type { RestoreState } from '../../api/cluster/restore-states.ts';
import type { RestoreTask } from '../../jobs/kinds/restore-job.ts';
import type { JobHistory } from '../../observation/jobs/job-state.ts';
import type { Finding } from '../diagnose/finding.ts';

/** The single side effect of a reconciliation. Every action is idempotent. */
export type Action =
  /**
   * Records the cluster ID in the status before the bootstrap. Generates an ID unless one is given.
   */
  | { readonly type: 'recordClusterId'; readonly clusterId?: string }
  | { readonly type: 'createStatefulSet'; readonly replicas: number }
  | { readonly type: 'setReplicas'; readonly replicas: number }
  | { readonly type: 'bootstrap'; readonly clusterId: string }
  | { readonly type: 'claimFence'; readonly fence: number; readonly configurationIndex: number }
  | {
      readonly type: 'joinFresh';
      readonly ordinal: number;
      readonly incarnation: string;
      /** Set for a member in a history conflict, which otherwise rejects the call. */
      readonly discardHistory?: true;
    }
  | MembershipAction
  | RestoreAction
  | { readonly type: 'transferLeader'; readonly to: number }
  | { readonly type: 'applyTemplate' }
  /** Restores an older revision and records the template that failed, and why. */
  | {
      readonly type: 'rollBack';
      readonly revision: string;
      /** Undefined if the failure is that of an edit of the StatefulSet, and not of the spec. */
      readonly failedTemplate: string | undefined;
      readonly reason: string;
    }
  | { readonly type: 'evictPod'; readonly ordinal: number; readonly uid: string }
  | { readonly type: 'deletePod'; readonly ordinal: number; readonly uid: string }
  | { readonly type: 'quarantineClaim'; readonly ordinal: number; readonly uid: string }
  | { readonly type: 'releaseClaim'; readonly ordinal: number; readonly uid: string }
  | {
      readonly type: 'deleteClaim';
      readonly ordinal: number;
      readonly uid: string;
      /** Set to keep the claim if it has got a volume since the observation. */
      readonly ifBlank?: true;
    }
  /** Requests a volume expansion. */
  | {
      readonly type: 'growClaim';
      readonly ordinal: number;
      readonly uid: string;
      readonly size: string;
    }
  /** Deletes the StatefulSet but not its pods, which the recreated StatefulSet adopts. */
  | { readonly type: 'orphanPods'; readonly uid: string };

/** A step of a restore or of the check of the destination, before the group exists. */
export type RestoreAction =
  | { readonly type: 'createClaim'; readonly ordinal: number; readonly staging: string }
  | {
      readonly type: 'startRestoreJob';
      readonly job: string;
      readonly task: RestoreTask;
      /** The Job of the same name that is deleted first. */
      readonly replaces?: { readonly uid: string; readonly earlier: JobHistory };
    }
  | { readonly type: 'deleteRestoreJob'; readonly job: string; readonly uid: string }
  /** Merges fields into `status.restore`, or removes all but `check`. */
  | { readonly type: 'recordRestore'; readonly restore: RestoreStatus | undefined }
  /** Makes a claim this cluster's. With `isSeed`, also records that it holds the restored data. */
  | {
      readonly type: 'takeClaim';
      readonly ordinal: number;
      readonly uid: string;
      readonly isSeed: boolean;
      /** The path to which its data was moved, if any. */
      readonly previousData?: string;
    };

/** The states of a restore that stall the cluster. */
export type RestoreFailure = Exclude<RestoreState, 'Restoring' | 'Restored' | 'Adopted'>;

/** A change of the voters, named after the call that makes it. */
export type MembershipAction =
  | ({ readonly type: 'addPeer'; readonly ordinal: number } & GuardedChange)
  | ({ readonly type: 'removePeer'; readonly ordinal: number } & GuardedChange)
  | ({ readonly type: 'changePeers' } & GuardedChange);

type GuardedChange = {
  /** Ordinals of the voters after the change. */
  readonly voters: readonly number[];
  readonly configurationIndex: number;
  readonly fence: number;
};

export type OperationType =
  | 'Bootstrap'
  | 'Restore'
  | 'ScaleUp'
  | 'ScaleDown'
  | 'Replace'
  | 'Roll'
  | 'RollBack'
  | 'Repair'
  | 'Hibernate'
  | 'Grow'
  | 'Recover';

export type Operation = { readonly type: OperationType; readonly message: string };

/** The next action, or what the operator waits for. */
export type Plan = {
  readonly action?: Action;
  readonly operation?: Operation;
  /** The problem that keeps the operator from going on, apart from the repair in `action`. */
  readonly blockedBy?: Finding;
  /** The cause, if the cluster is stalled by the check of its destination or by a restore. */
  readonly restoreFailure?: RestoreFailure;
  /** True if a template from an operator upgrade waits for other clusters to finish rolling. */
  readonly awaitsRollSlot?: boolean;
  /** True if the action evicts a voter so that it moves to a free node. The status counts these. */
  readonly movesVoter?: boolean;
  /** Delay before the next reconciliation if no watch event arrives earlier. */
  readonly requeueAfterMs: number;
};

/** A plan after the attempt to carry it out. */
export type Outcome = Plan & {
  /** True if the action has failed, or had to wait for another write. */
  readonly isPostponed?: true;
  /** The problems that the action and the other writes have met. */
  readonly failures?: readonly Finding[];
};
