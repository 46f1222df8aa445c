/** What the members of a group have in common, in one of its histories. */
export type FakeHistory = {
  readonly clusterId: string;
  readonly lineage: string;
  /** A peer, as are the keys of `voters`. */
  leader: string;
  term: number;
  fence: number;
  /** Each with the identity of the disk that it joined with. */
  voters: ReadonlyMap<string, string>;
  /** End of the log; all of it is committed. */
  index: number;
  configurationIndex: number;
};

/** What one server holds. */
export type FakeDisk = {
  readonly pod: string;
  readonly peer: string;
  readonly incarnation: string;
  /** Undefined on an empty disk. */
  history: FakeHistory | undefined;
  reset: FakeReset | undefined;
  /** What is wrong with it, in words. */
  damage: string;
};

export type FakeReset = {
  readonly planHash: string;
  readonly phase: 'PREPARED' | 'COMMITTED' | 'CLOSED';
  /** What it goes back to. */
  readonly before: FakeHistory;
  readonly next: FakeHistory;
};

/** A new group of one. */
export function diskHistory({ peer, incarnation }: FakeDisk, clusterId: string): FakeHistory {
  return {
    clusterId,
    lineage: `lineage-of-${clusterId}`,
    leader: peer,
    term: 1,
    fence: 0,
    voters: new Map([[peer, incarnation]]),
    index: 1,
    configurationIndex: 1,
  };
}

/** Whether this very disk is a member. */
export function hasVoter({ voters }: FakeHistory, { peer, incarnation }: FakeDisk): boolean {
  return voters.get(peer) === incarnation;
}
