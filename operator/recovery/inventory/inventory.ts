import type { AtomicClusterStatus } from '../../api/atomic-cluster.ts';

/** What one look found of a cluster whose majority is gone: plain data, read just before. */
export type Inventory = {
  readonly namespace: string;
  readonly name: string;
  readonly clusterID: string;
  /** The history that was in force when the cluster was last well. */
  readonly lineage: string;
  /** Index of the configuration that it had then; 0: not known. */
  readonly configurationIndex: number;
  /** Members that the cluster is to have: others may have been scaled away. */
  readonly replicas: number;
  /** How far the group was known to be committed, and when. */
  readonly watermark: AtomicClusterStatus['watermark'];
  /** Every member of the last configuration that is known, and every pod and volume beside. */
  readonly members: readonly SeenMember[];
  /** Wall clock, ISO 8601. */
  readonly now: string;
};

/** One member as Kubernetes and its own disk show it. */
export type SeenMember = {
  readonly ordinal: number;
  readonly name: string;
  /** Votes, as the cluster's status last had it. */
  readonly votes: boolean;
  readonly pod: SeenPod | undefined;
  readonly claim: SeenClaim | undefined;
  /** What its own server says of its disk; undefined: it does not answer. */
  readonly report: DiskReport | undefined;
  /** What a reader finds on its volume while its pod cannot run; undefined: there is none. */
  readonly volume: VolumeReading | undefined;
};

/** How far a volume is read without its server. */
export type VolumeReading =
  | { readonly type: 'underWay' }
  | { readonly type: 'read'; readonly report: DiskReport }
  | { readonly type: 'failed'; readonly message: string };

export type SeenPod = {
  readonly uid: string;
  readonly node: string | undefined;
  /** Its node is gone from Kubernetes, or cordoned off for good (taint out-of-service). */
  readonly nodeGone: boolean;
  /** Its node reports, so that what Kubernetes says of the pod is true. */
  readonly nodeReady: boolean;
  readonly deleting: boolean;
  /** Its container runs. */
  readonly running: boolean;
  /** Its container runs, or has run. */
  readonly hasRun: boolean;
  /** Why it does not run, in words. */
  readonly trouble: string | undefined;
};

export type SeenClaim = {
  readonly uid: string;
  readonly bound: boolean;
  /** Its volume is gone, or can only be used on a node that is. */
  readonly lost: boolean;
  readonly quarantined: boolean;
  readonly deleting: boolean;
};

/** What a disk holds (GetReplica, or `inspect`): the truth, with or without a leader. */
export type DiskReport = {
  readonly incarnation: string;
  /** Empty on a disk that belongs to no cluster yet. */
  readonly clusterId: string;
  /** Path of histories; empty before the disk belongs to a group. */
  readonly lineage: string;
  readonly joined: boolean;
  /** The later lineage that it has met; empty: none. */
  readonly supersededBy: string;
  readonly term: number;
  readonly votedFor: string;
  readonly lastLog: LogPosition;
  readonly snapshot: LogPosition;
  readonly commitIndex: number;
  /** Ordinals; `outgoing` is empty outside of a joint configuration. */
  readonly voters: readonly number[];
  readonly outgoing: readonly number[];
  readonly configurationIndex: number;
  readonly fence: number;
  readonly reset: SeenReset | undefined;
  /** What is wrong with the disk, in words; empty: nothing that was looked at. */
  readonly damage: string;
  /** Log and snapshot were read through for this report. */
  readonly verified: boolean;
  /** The server takes part, leads or follows; false while it only serves this report. */
  readonly serving: boolean;
  readonly leader: boolean;
  readonly version: string;
  /** Hash of the counters and the index it was taken at; undefined while it is not known. */
  readonly stateHash: { readonly hash: string; readonly index: number } | undefined;
};

export type LogPosition = { readonly term: number; readonly index: number };

/** A planned reset on a disk. PREPARED: closed, as it was. COMMITTED: reads only. CLOSED: to be undone. */
export type SeenReset = {
  readonly planHash: string;
  readonly phase: 'PREPARED' | 'COMMITTED' | 'CLOSED';
};
