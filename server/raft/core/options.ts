import type { Incarnation, PeerId } from '../../../common/model/ids.ts';

/** Settings of the Raft core. Durations are in milliseconds. */
export type CoreOptions = {
  readonly id: PeerId;
  readonly incarnation: Incarnation;
  /** Seed of the randomised election timeouts (§5.2). */
  readonly seed: number;
  readonly electionTimeoutMs: number;
  /** Run a pre-vote round before incrementing the term (dissertation §9.6). */
  readonly preVote: boolean;
  /**
   * A leader steps down if it does not hear from a majority, and a voter that recently heard from a
   * leader rejects vote requests (dissertation §6.2, §4.2.3).
   */
  readonly checkQuorum: boolean;
  /** Safety margin added to the follower lease. Used only with `leaderLease`. */
  readonly clockDriftMaxMs: number;
  /** Enables lease reads. Requires `checkQuorum`, which provides the follower leases. */
  readonly leaderLease: boolean;
  /**
   * Catch-up fails if a new peer is unreachable for this long; 0 means the election timeout. A peer
   * that is connected but silent gets two stall timeouts more.
   */
  readonly catchUpTimeoutMs: number;
  readonly catchUpTotalTimeoutMs: number;
  readonly catchUpMarginEntries: number;
  readonly appendBytesMax: number;
  readonly inFlightEntriesMax: number;
  readonly inFlightBytesMax: number;
  /** Target size in bytes of the applied entries that stay in memory for lagging followers. */
  readonly recentBytesMax: number;
  /** The lowest format version that this program writes. A leader raises the group's to it. */
  readonly formatVersionMin: number;
  /** The first release that has `formatVersionMin`, for error messages. */
  readonly oldestRelease?: string | undefined;
  /** The highest format version that this program can read. */
  readonly formatVersionMax: number;
  /** While this node is a member, no leader raises the group's format version above this one. */
  readonly formatVersionKept?: number | undefined;
};

/** What a node tells its peers about the format versions that it reads and wants. */
export type AnnouncedFormats = Pick<CoreOptions, 'formatVersionMax' | 'formatVersionKept'>;

/** Default values of the core options. */
export const CORE_DEFAULTS: Omit<CoreOptions, 'id' | 'incarnation' | 'seed'> = {
  electionTimeoutMs: 1_000,
  preVote: true,
  checkQuorum: true,
  clockDriftMaxMs: 1_000,
  leaderLease: false,
  catchUpTimeoutMs: 0,
  catchUpTotalTimeoutMs: 600_000,
  catchUpMarginEntries: 1_000,
  appendBytesMax: 524_288,
  inFlightEntriesMax: 4_096,
  inFlightBytesMax: 8_388_608,
  // Entries that stay longer reach V8's old generation, and cause a full collection every few seconds.
  recentBytesMax: 32_768,
  formatVersionMin: 1,
  formatVersionMax: 1,
};
