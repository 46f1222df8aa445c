import type { Incarnation, PeerId } from '../../../proto/model/ids.ts';

/** How a node behaves. Durations are milliseconds. */
export type CoreOptions = {
  readonly id: PeerId;
  readonly incarnation: Incarnation;
  /** Seed of the randomised election timeouts (§5.2). */
  readonly seed: number;
  readonly electionTimeoutMs: number;
  /** Asks whether a campaign could be won before it starts one (dissertation §9.6). */
  readonly preVote: boolean;
  /**
   * A leader that hears no majority steps down, and who hears a leader refuses to vote
   * (dissertation §6.2, §4.2.3).
   */
  readonly checkQuorum: boolean;
  /** Counts only where leases are on. */
  readonly clockDriftMaxMs: number;
  /** Needs `checkQuorum`: the lease rests on the loyalty of those who answered. */
  readonly leaderLease: boolean;
  /** Silence after which catching up a new peer fails; 0: the election timeout. */
  readonly catchUpTimeoutMs: number;
  readonly catchUpTotalTimeoutMs: number;
  readonly catchUpMarginEntries: number;
  readonly appendBytesMax: number;
  readonly inFlightEntriesMax: number;
  readonly inFlightBytesMax: number;
  /** Entries kept in memory for followers beyond what must be there, in bytes. */
  readonly recentBytesMax: number;
  /** Newest format version this program can read. */
  readonly formatVersionMax: number;
};

/** What a node does unless it is told otherwise. */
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
  recentBytesMax: 2_097_152,
  formatVersionMax: 1,
};
