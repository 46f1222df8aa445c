import type { Problem } from '../../common/model/problem.ts';
import type { BackupStatus } from '../api/atomic-backup.ts';
import type { RecoveryState } from '../api/atomic-cluster-recovery.ts';
import type { AtomicClusterSpec } from '../api/cluster/cluster-spec.ts';
import type { AtomicClusterStatus, Termination } from '../api/cluster/cluster-status.ts';
import type { BackupSummary } from '../api/cluster/backup-spec.ts';
import type { ClusterProblemKind } from '../api/conditions/problem-kinds.ts';
import type { UserStatus } from '../api/cluster/users.ts';
import type { Transport } from '../resources/tls.ts';
import type { CertificateView } from './pods/pod-tls.ts';
import type { ObservedJob } from './jobs/job-state.ts';

/** The complete input of the planner: plain data, read at the start of the reconciliation. */
export type Observed = {
  readonly namespace: string;
  readonly name: string;
  /** UID of the AtomicCluster. A restore uses it as the cluster ID and as the restore ID. */
  readonly uid?: string | undefined;
  readonly generation: number;
  readonly deleting: boolean;
  /** `hibernate` is false while the hibernation is postponed (see deleted-claims.ts). */
  /** Its `tls` has the effective settings, and is undefined for plaintext (see tls-choice.ts). */
  readonly spec: AtomicClusterSpec;
  readonly status: AtomicClusterStatus;
  /** ID of the cluster whose volumes an administrator chose to adopt after ForeignDisks. */
  readonly adoptClusterId: string | undefined;
  /** ID of the history conflict in which an administrator chose the leader's history. */
  readonly acceptHistory?: string | undefined;
  /** Hash of the desired pod template. */
  readonly templateHash: string;
  /** True if that template omits `spread.hosts: Required` for now (see host-spread.ts). */
  readonly hostSpreadDeferred?: boolean;
  /** True if all nodes are known to be in one zone. */
  readonly isSingleZone?: boolean;
  /** Names the fields of the spec that the operator rejects. The template then stays as it is. */
  readonly specRejection?: string | undefined;
  /** What the operator waits for before it can judge the spec. The template stays as it is. */
  readonly templateWait?: string | undefined;
  /** True if the members are stopped, and wake with a release that cannot run beside their last one. */
  readonly skipsRelease?: boolean;
  /** Set if someone has changed what the StatefulSet's pods run. */
  readonly templateEdit?: TemplateEdit | undefined;
  /** True if the cluster continues with volumes whose TLS mode nothing shows (see tls-choice.ts). */
  readonly isTlsModeUnknown?: boolean;
  /** What the members' gRPC ports accept. Default: plaintext. */
  readonly transport?: Transport;
  /** True if the spec has TLS and every member accepts it, so that clients can be told to use it. */
  readonly offersTls?: boolean;
  /** The smallest memory budget that the specs of present and future pods imply. Default: no known limit. */
  readonly memoryBudgetBytes?: number;
  /** True if the Services and the NetworkPolicy have the Redis protocol port. */
  readonly exposesResp?: boolean;
  /** Why the desired pod template is rejected. Such a template is not applied. */
  readonly templateRejection?: string | undefined;
  /** Why the StatefulSet cannot create a pod from the template that it has. */
  readonly podRejection?: PodRejection | undefined;
  readonly statefulSet: StatefulSetView | undefined;
  readonly pods: readonly PodView[];
  /** The last termination for lack of resources that a current or deleted pod shows, by ordinal. */
  readonly terminations?: ReadonlyMap<number, Termination>;
  readonly claims: readonly ClaimView[];
  /** The cluster's own PodDisruptionBudget, if it has one. */
  readonly budget?: BudgetView | undefined;
  /** The group as reported by a quorum-confirmed leader; undefined if there is none. */
  readonly group: GroupView | undefined;
  /** Names this installation of the operator, by the namespace and name of its Lease. */
  readonly installation?: string;
  /** True if the last read of the members' shared Secret found none. */
  readonly lacksAuthSecret?: boolean;
  /** The fence that this operator has claimed; undefined until it has claimed one. */
  readonly fence: number | undefined;
  /** Why Kubernetes recently rejected expanding a volume to the desired size. */
  readonly expansionRejection: string | undefined;
  /** State of the ServiceMonitor, if it is enabled and has been checked. */
  readonly monitored: Monitored | undefined;
  /** Result of the last certificate check, if TLS is enabled and has been checked. */
  readonly certificate?: CertificateView | undefined;
  /** State of the users of the spec, once they are applied. It affects only the status. */
  readonly users?: UsersView | undefined;
  /** State of the backups. */
  readonly backup?: BackupReport | undefined;
  /** Why `status.sequences` could not be brought up to date. */
  readonly sequenceError?: string | undefined;
  /** The current or most recent recovery; undefined if there is none. */
  readonly recovery?: RecoveryView | undefined;
  /** The objects of a pending restore. Only the operator reads them. */
  readonly restore?: RestoreView | undefined;
  /** How long each fact (see evidence.ts) has held without interruption. */
  readonly facts: ReadonlyMap<string, Fact>;
  /** Wall clock, ISO 8601. */
  readonly now: string;
};

export type TemplateEdit = {
  /** Names the edit and the remedy. */
  readonly message: string;
  /** True if the server's image was edited. The operator then neither rolls nor replaces the template. */
  readonly changesImage: boolean;
};

export type UsersView = {
  /** Revision of the users file in the Secret that the members mount. */
  readonly revision: string;
  /** The users of the spec, and removed ones whose Secret could not be deleted. */
  readonly users: readonly UserStatus[];
  /** True if the file and the users' Secrets have their final passwords. */
  readonly isComplete: boolean;
  /** Why the file does not have the memory limits of the spec. */
  readonly limitProblem?: string | undefined;
};

/** The objects of a restore, read from the API server instead of the caches. */
export type RestoreView = {
  /** This cluster's claims, including those that lack its labels. */
  readonly claims: readonly ClaimView[];
  /** The copied claims. They are the same as `claims` if the copied cluster has the same name. */
  readonly copies: readonly ClaimView[];
  /** The ordinals of the copied cluster's pods, if it has another name. */
  readonly sourcePods: readonly number[];
  /** The status of the AtomicBackup to restore; undefined if there is no such object. */
  readonly backup: BackupStatus | undefined;
  readonly jobs: readonly ObservedJob[];
};

/** The parts of an AtomicClusterRecovery that the cluster's planner needs. */
export type RecoveryView = {
  readonly name: string;
  readonly state: RecoveryState;
  readonly message: string;
  /** The lineage that the recovery plan starts from. */
  readonly lineage: string | undefined;
  /** The lineage that the recovery plan creates. */
  readonly newLineage: string | undefined;
  /** True if the group stays read-only until an administrator changes the spec of the recovery. */
  readonly awaitsResolution?: boolean;
};

export type PodRejection = {
  /** `template`: no such pod is admitted. `quota`: no further one. `claim`: its claim is not. */
  readonly cause: 'template' | 'quota' | 'claim';
  /** The API server's message. */
  readonly message: string;
  /** True if the spec now has other claim settings than the StatefulSet's claim template. */
  readonly isClaimTemplateOutdated?: boolean;
};

/** `status.backup`, and what is wrong with the backups. */
export type BackupReport = {
  readonly problem: { readonly kind: ClusterProblemKind; readonly message: string } | undefined;
  readonly summary: BackupSummary | undefined;
};

export type Monitored = {
  readonly reason: 'Created' | 'CRDMissing' | 'ForeignObject' | 'Rejected';
  readonly message: string;
};

/** A fact that held in each of the last `observations` observations, for `heldMs` in total. */
export type Fact = { readonly heldMs: number; readonly observations: number };

export type StatefulSetView = {
  readonly uid: string;
  readonly replicas: number;
  /** Hash of the template that was last applied. */
  readonly templateHash: string;
  /** Revision of that template; undefined until the StatefulSet controller has observed it. */
  readonly updateRevision: string | undefined;
  /** Size in the volume claim template, as a Kubernetes quantity. */
  readonly claimSize: string | undefined;
  /** The class that the spec named when the claim template was created, if it named one. */
  readonly storageClass?: string | undefined;
  readonly deleting: boolean;
};

export type BudgetView = {
  /** True if its spec allows no eviction, however many pods are healthy. */
  readonly isClosed: boolean;
  /** True if the disruption controller has computed the following fields from that spec. */
  readonly isCurrent: boolean;
  readonly allowsEviction: boolean;
  readonly expectedPods: number;
  readonly currentHealthy: number;
};

export type PodView = {
  readonly ordinal: number;
  readonly uid: string;
  readonly revision: string;
  readonly ready: boolean;
  /** When the pod was created or last became unready, in ISO 8601; undefined if it is ready. */
  readonly unreadySince?: string | undefined;
  readonly deleting: boolean;
  readonly node: string | undefined;
  /** The server's image, as written in the pod's spec. */
  readonly image?: string | undefined;
  /** The value of the server's `--sequences` flag, as written in the pod's spec. */
  readonly rules?: string | undefined;
  /** The memory budget that a server would derive from the pod's present spec. */
  readonly allowedBudgetBytes?: number;
  /** The zone of that node; undefined if it has none, or if the operator cannot find it out. */
  readonly zone?: string | undefined;
  /** True if the pod shares its node with another member, and could run on a node without one. */
  readonly hasFreeNode?: boolean;
  /** True if the pod shares its node with another member, and every node that suits it has a member. */
  readonly lacksOtherNode?: boolean;
  /** True if the pod's volume is known to be usable on the nodes of all members. */
  readonly hasPortableVolume?: boolean;
  /** Why the pod does not run, for example a scheduling failure, an image pull error or a crash. */
  readonly problem: string | undefined;
  /** Why another container keeps the pod unready although its server runs. */
  readonly sidecarProblem?: string | undefined;
  /** True if the pod has a node, but its server container has not started. */
  readonly creating?: boolean;
  /** True if the pod is unready although its containers were last ready, as when its node is down. */
  readonly nodeUnreachable?: boolean;
  /** True if the pod is unschedulable because of resources or rules that other pods hold. */
  readonly lacksRoom?: boolean;
  /** The server's report about its disk; undefined if the server does not respond. */
  readonly report: MemberReport | undefined;
  /** The error of the operator's last call to the server, if that call failed. */
  readonly callFailure?: string | undefined;
  /** Why the operator ignored a report of the server. */
  readonly invalidReport?: string | undefined;
  /** Set if the server responds but cannot start from its disk. */
  readonly corruption: DiskCorruption | undefined;
  /** The active and recently resolved problems that the servers have detected in this member. */
  readonly detected?: readonly ProblemView[];
  /** True if the server reports a full disk, or is down after it exited because of one. */
  readonly diskFull?: boolean | undefined;
  /** True if the server may not read or write its volume. `problem` then gives the remedy. */
  readonly lacksVolumeAccess?: boolean;
  /** True if the scheduler cannot place the pod because of `spec.disruption.spread`. */
  readonly violatesSpread?: boolean;
  /** The server's error, if it exits because its data directory was made for another server. */
  readonly foreignData?: string;
  /** True if the server exits because its image does not support a flag of the pod or the format of its data. */
  readonly hasWrongImage?: boolean;
  /** Kubernetes' reason for terminating the pod, such as an eviction. */
  readonly disruption?: string | undefined;
  /** True if Kubernetes has decided to evict or preempt the pod, which may not be terminating yet. */
  readonly isDisrupted?: boolean;
  /** True if the pod is labelled as a non-voter, so that the disruption budget does not select it. */
  readonly isOutsideBudget?: boolean;
};

export type ProblemView = Omit<Problem, 'peer'>;

/** Describes a disk from which a server cannot start. */
export type DiskCorruption = {
  /** Empty if the incarnation is unreadable too. */
  readonly incarnation: string;
  /** The server's error message. */
  readonly reason: string;
  /** The lineage and the commit index, as far as the disk is readable. */
  readonly lineage?: string;
  readonly committedIndex?: number;
};

/** A server's report about its own disk. It is available without a leader. */
export type MemberReport = {
  readonly incarnation: string;
  /** Empty if the disk has not joined a cluster. */
  readonly clusterId: string;
  readonly lineage: string;
  readonly joined: boolean;
  readonly lastIndex: number;
  readonly committedIndex: number;
  readonly configurationIndex: number;
  /** Ordinals of the voters in the latest configuration, including outgoing voters. */
  readonly voters: readonly number[];
  readonly version: string;
  /** Identifies the users file that the server has loaded. */
  readonly usersRevision?: string | undefined;
  /** The server's own budget. Without a memory limit, it depends on the node. */
  readonly memoryBudgetBytes?: number | undefined;
};

export type ClaimView = {
  readonly ordinal: number;
  readonly uid: string;
  readonly bound: boolean;
  /** True if the claim has never had a volume and asks for an empty one. */
  readonly blank?: boolean;
  /** The claim's storage class; empty if it has none. */
  readonly storageClass?: string | undefined;
  /** The class that the spec named when the claim was created. A policy may have set another. */
  readonly namedClass?: string | undefined;
  readonly deleting: boolean;
  /** ID of the cluster whose data the volume holds, from the operator's annotation. */
  readonly clusterId: string | undefined;
  /** The operator's annotation of the lineage that the volume holds. */
  readonly lineage?: string | undefined;
  /** True if the operator annotated this very claim, and not one of which it is a copy. */
  readonly isOriginal?: boolean;
  /** The namespace from which the claim was copied, if it is another one. */
  readonly copiedFrom?: string;
  /** The path on the volume to which a restore moved the data of a copy. */
  readonly previousData?: string | undefined;
  /** Identifies the restore for which the claim was created. No server has used such a claim. */
  readonly staging?: string | undefined;
  /** ISO 8601; set after a scale-down has removed the member. */
  readonly quarantinedAt: string | undefined;
  /** True if the volume is gone or is restricted to a node that is gone. */
  readonly lost: boolean;
  /** Why no volume is provisioned for an unbound claim. */
  readonly problem?: string | undefined;
  /** Requested size and actual capacity; undefined if Kubernetes does not report them. */
  readonly requestedBytes: number | undefined;
  readonly capacityBytes: number | undefined;
  /** Describes what the volume expansion is waiting for. */
  readonly growth: string | undefined;
  /** True if the storage driver or the node has reported that it cannot expand the volume. */
  readonly hasFailedToGrow?: boolean;
};

export type GroupView = {
  readonly clusterId: string;
  readonly lineage: string;
  readonly term: number;
  /** Ordinal of the leader; undefined if it is not one of this cluster's pods. */
  readonly leader: number | undefined;
  readonly commitIndex: number;
  /** Identifies the entry at the commit index. Absent while a reset can be rolled back. */
  readonly commitPosition?: string | undefined;
  /** True if the log has another entry, or none, at the position of the recorded watermark. */
  readonly lacksWatermark?: boolean | undefined;
  readonly configurationIndex: number;
  readonly dataFormat?: number;
  /** True if the configuration is committed and not joint. */
  readonly stable: boolean;
  /** True if the leader is in read-only mode. */
  readonly readOnly?: boolean;
  /** True if the leader is sending a snapshot to a member that responds. */
  readonly sendsSnapshot?: boolean;
  readonly fence: number;
  readonly voters: readonly VoterView[];
  /** Members outside the configuration that the leader is catching up. */
  readonly learners: readonly LearnerView[];
};

export type LearnerView = {
  readonly incarnation: string;
  /** True if the learner has responded to the leader recently. */
  readonly responsive: boolean;
};

export type VoterView = {
  readonly ordinal: number;
  /** The incarnation that the configuration binds to this voter; empty if none is bound yet. */
  readonly incarnation: string;
  readonly matchIndex: number;
  /** True if the voter can acknowledge writes and is close to the end of the log. */
  readonly participating: boolean;
};
