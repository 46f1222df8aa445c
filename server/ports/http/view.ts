import type { MemberProblem } from '../../../proto/gen/raft/v1/cli.ts';

/** One server's view of a group: the response of /status.json, which the status page renders. */
export type ClusterView = {
  readonly group: string;
  /** All groups of this server. */
  readonly groups: readonly string[];
  readonly server: {
    readonly peer: string;
    readonly version: string;
    readonly pid: number;
    readonly ready: boolean;
    /** Why the server is not ready; empty if it is ready. */
    readonly reason: string;
  };
  /** The leader of the highest term that a reachable member reports. */
  readonly leader: string | null;
  readonly term: number;
  readonly configurationIndex: number;
  /** True while a membership change is in progress. */
  readonly changing: boolean;
  /** This server and all members of its configuration, sorted by peer ID. */
  readonly members: readonly MemberView[];
};

export type MemberView = {
  readonly peer: string;
  readonly self: boolean;
  readonly role: 'voter' | 'outgoing' | 'learner' | 'outsider';
  readonly reachable: boolean;
  /** Why the member is unreachable. */
  readonly error?: string;
  readonly status?: MemberStatusView;
  readonly activity?: MemberActivityView;
  /** Milliseconds since the member last responded to the leader. */
  readonly lastContactMs?: number;
  readonly installingSnapshot?: boolean;
};

export type MemberStatusView = {
  readonly state: string;
  readonly leader: string | null;
  readonly term: number;
  readonly readonly: boolean;
  readonly joined: boolean;
  readonly committedIndex: number;
  readonly appliedIndex: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly diskIndex: number;
  readonly snapshotIndex: number;
  /** Problems that are active or were resolved in the last 15 minutes. */
  readonly problems: readonly MemberProblem[];
  /** Set only by the leader: the voters that do not count towards the fault tolerance. */
  readonly unavailableVoters: readonly string[];
};

export type MemberActivityView = {
  readonly version: string;
  readonly uptimeMs: number;
  readonly memoryBytes: number;
  /** `host:port` of the member's status page; empty if it has none. */
  readonly httpAddress: string;
  readonly appliedOperations: number;
  readonly counters: number;
  readonly keyBytes: number;
  /** 0 until the first leader has committed the settings. */
  readonly memoryBudgetBytes: number;
  readonly samples: readonly ActivitySample[];
};

/** Number of recorded durations and their percentiles, to two significant digits. All 0 if none. */
export type LatencySummary = {
  readonly count: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
};

/** Measurements of one interval of about a second. */
export type ActivitySample = {
  /** Time from the end of the interval to now. */
  readonly ageMs: number;
  readonly intervalMs: number;
  readonly appliedOperations: number;
  readonly writes: LatencySummary;
  readonly reads: LatencySummary;
  /** Longest event loop delay in the interval. */
  readonly loopDelayMaxMs: number;
};
