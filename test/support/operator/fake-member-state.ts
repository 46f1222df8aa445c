import type { Raise } from '../../../common/backup/raise.ts';

/** The state that the members of a group share within one lineage. */
export type FakeGroup = {
  readonly clusterId: string;
  readonly lineage: string;
  /** The location of the backup from which the group was recovered. */
  readonly source?: string;
  /** A peer ID, like the keys of `voters`. */
  leader: string;
  term: number;
  fence: number;
  /** Maps each voter to the incarnation of the disk that it joined with. */
  voters: ReadonlyMap<string, string>;
  /** Last log index; every entry is committed. */
  index: number;
  configurationIndex: number;
};

/** The persistent state of one server. */
export type FakeDisk = {
  readonly pod: string;
  readonly peer: string;
  readonly incarnation: string;
  /** Undefined on an empty disk. */
  group: FakeGroup | undefined;
  reset: FakeReset | undefined;
  /** The backup that a Job has copied to the server. */
  staged?: { readonly planHash: string; readonly clusterId: string; readonly source: string };
  /** The raises that the server has stored for a reopening. */
  raises?: readonly Raise[];
  /** Description of the corruption; empty if the disk is intact. */
  corruption: string;
};

export type FakeReset = {
  readonly planHash: string;
  readonly phase: 'PREPARED' | 'COMMITTED' | 'CLOSED';
  /** The state that a rollback restores. */
  readonly before: FakeGroup | undefined;
  readonly next: FakeGroup;
};

/** Returns the state of a newly bootstrapped group with this disk as its only voter. */
export function bootstrapGroup({ peer, incarnation }: FakeDisk, clusterId: string): FakeGroup {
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

/** Whether this disk, with its current incarnation, is a voter. */
export function hasVoter({ voters }: FakeGroup, { peer, incarnation }: FakeDisk): boolean {
  return voters.get(peer) === incarnation;
}
