/** The causes of slow calls. */
export const SLOW_KINDS = [
  /** The scripts and transactions of a keyspace take much of the leader's time. */
  'SlowScripts',
  /** The event loop runs late, because the process is busy or gets too little CPU time. */
  'SlowProcessor',
  /** Syncs of the log are slow. */
  'SlowDisk',
  /** The leader responds slowly to followers that reach each other quickly. */
  'SlowLeader',
  /** This member waits long for the responses of other members. */
  'SlowPeers',
] as const;

/** The faults that a member detects in itself or in another member. */
export const PROBLEM_KINDS = [
  /** The state in memory does not match its own hash, or the hash of the majority. */
  'StateCorrupt',
  /** A snapshot, log or metadata file does not match its checksum or has invalid content. */
  'StorageCorrupt',
  /** A log lacks entries that its member had acknowledged, for example an older copy of a disk. */
  'LogRegressed',
  /** A leader contradicts entries that this member knows to be committed. Both copies matter. */
  'HistoryConflict',
  /** A client has seen a commit that this lineage does not contain. The claim is not verified. */
  'ClientAhead',
  /** A disk sync has been in progress for too long. */
  'SyncStalled',
  /** The volume has no space for new entries. */
  'DiskFull',
  /** This member has no leader or cannot forward calls to it, so it rejects them. */
  'LeaderUnreachable',
  /** Followers that acknowledge writes cannot connect to each other, as an election requires. */
  'LinkBroken',
  /** Client connections are rejected to keep file descriptors or memory for storage and peers. */
  'ConnectionLimit',
  /** Log lines could not be written and were dropped. */
  'LogLinesDropped',
  /** The memory budget, a keyspace's limit or the request table has no room for writes. */
  'MemoryFull',
  /** A sequence has no numbers left until its next range is recorded. */
  'SequenceStopped',
  /** Calls are rejected because too many are in flight. */
  'Overloaded',
  ...SLOW_KINDS,
] as const;

export type ProblemKind = (typeof PROBLEM_KINDS)[number];

/** A fault that is active, or was resolved recently. */
export type Problem = {
  readonly kind: ProblemKind;
  /** The affected member; empty if that is the reporting member. */
  readonly peer: string;
  /** The cause and the remedy. */
  readonly message: string;
  readonly active: boolean;
};
