import type { AtomicClusterStatus } from '../../api/cluster/cluster-status.ts';

/** One observation of the members of a cluster that has lost its majority. Plain data. */
export type Inventory = {
  readonly namespace: string;
  readonly name: string;
  readonly clusterID: string;
  /** The lineage that was active when the cluster was last healthy. */
  readonly lineage: string;
  /** Log index of the configuration at that time; 0 if unknown. */
  readonly configurationIndex: number;
  /** Desired number of members. Higher ordinals may have been removed by a scale-down. */
  readonly replicas: number;
  /** The last commit index that the operator observed, and when it did. */
  readonly watermark: AtomicClusterStatus['watermark'];
  /**
   * Set until a history conflict is decided and its disks are replaced: the incarnations of the
   * disks whose committed entries the others lack.
   */
  readonly conflictingDisks?: readonly string[] | undefined;
  /** True if the status records a complete backup. */
  readonly hasBackup?: boolean;
  /** All members of the last known configuration, plus any other ordinal with a pod or volume. */
  readonly members: readonly ObservedMember[];
  /** Wall clock, ISO 8601. */
  readonly now: string;
};

/** One member, as reported by Kubernetes and by its disk. */
export type ObservedMember = {
  readonly ordinal: number;
  readonly name: string;
  /** Whether the cluster status last listed the member as a voter. */
  readonly votes: boolean;
  readonly pod: ObservedPod | undefined;
  readonly claim: ObservedClaim | undefined;
  /** The disk report from the member's server; undefined if the server is not responding. */
  readonly report: DiskReport | undefined;
  /** The result of a reader Job while the pod cannot run; undefined if there is no reader. */
  readonly volume: VolumeReading | undefined;
};

/** The progress or result of reading a volume without its server. */
export type VolumeReading =
  | { readonly type: 'inProgress' }
  | { readonly type: 'read'; readonly report: DiskReport }
  | { readonly type: 'failed'; readonly message: string };

export type ObservedPod = {
  readonly uid: string;
  readonly node: string | undefined;
  /** The pod's node has been deleted or has the out-of-service taint. */
  readonly nodeGone: boolean;
  /** The pod's node is ready, so the pod status is up to date. */
  readonly nodeReady: boolean;
  readonly deleting: boolean;
  /** Kubernetes reports the pod as ready, so its server has a leader. */
  readonly ready?: boolean;
  /** The container is running. */
  readonly running: boolean;
  /** The pod or its server has only just started, and Kubernetes reports no problem. */
  readonly starting?: boolean;
  /** The container is running or has run before. */
  readonly hasRun: boolean;
  /** Human-readable reason why the pod is not running. */
  readonly error: string | undefined;
};

export type ObservedClaim = {
  readonly uid: string;
  readonly bound: boolean;
  /** The claim's volume is gone, or is tied to a node that is gone. */
  readonly lost: boolean;
  readonly quarantined: boolean;
  readonly deleting: boolean;
};

/** The contents of a disk, from GetReplica or `inspect`. Available without a leader. */
export type DiskReport = {
  readonly incarnation: string;
  /** Empty if the disk does not belong to a cluster yet. */
  readonly clusterId: string;
  /** Lineage path; empty if the disk does not belong to a group yet. */
  readonly lineage: string;
  readonly joined: boolean;
  /** A newer lineage that this member has encountered; empty if none. */
  readonly supersededBy: string;
  readonly term: number;
  readonly lastLog: LogPosition;
  readonly snapshot: LogPosition;
  readonly commitIndex: number;
  /** Ordinals; `outgoing` is empty outside of a joint configuration. */
  readonly voters: readonly number[];
  readonly outgoing: readonly number[];
  readonly configurationIndex: number;
  readonly reset: ObservedReset | undefined;
  /** Description of the corruption; empty if none was found. */
  readonly corruption: string;
  /** The whole log and snapshot were checked for this report. */
  readonly verified: boolean;
  /** The server is running its Raft node; false while it only serves this report. */
  readonly serving: boolean;
  /** Hash of the counters and the applied index it was computed at; undefined if not known yet. */
  readonly stateHash: { readonly hash: string; readonly index: number } | undefined;
};

export type LogPosition = { readonly term: number; readonly index: number };

/**
 * A planned reset recorded on a disk. PREPARED: not serving, data unchanged. COMMITTED: in the new
 * lineage, read-only. CLOSED: not serving, waiting to be rolled back.
 */
export type ObservedReset = {
  readonly planHash: string;
  readonly phase: 'PREPARED' | 'COMMITTED' | 'CLOSED';
};

/** Voter ordinals; `outgoing` is empty outside of a joint configuration. */
export type Voters = Pick<DiskReport, 'voters' | 'outgoing'>;
