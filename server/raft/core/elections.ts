// An extension. Raft identifies an entry by its term and index (§5.3), which assumes that no
// majority forgets its votes. Older copies of disks can elect a second leader for the same term.
import { next, type LogId } from '../../../common/model/ids.ts';
import type { Election } from './membership.ts';
import type { AppendRequest, InstallSnapshotRequest } from './message.ts';
import { createPrng } from './prng.ts';
import type { RaftState } from './state.ts';

/** Maximum number of elections that a ConfigurationRecord keeps. */
const ELECTIONS_MAX = 64;

/** Returns the elections for the first entry of this node's term as leader. */
export function electionsWithOwn(state: RaftState): readonly Election[] {
  const { configurations, hardState, log, options, now } = state;
  // The time distinguishes two runs of one process image, as after a virtual machine is restored.
  const id = Math.floor(createPrng(options.seed + Math.floor(now)).next() * 2 ** 32);
  const own = { term: hardState.term, index: next(log.lastIndex()), id };
  return [...(configurations.latest().elections ?? []), own].slice(-ELECTIONS_MAX);
}

/** Returns the election whose leader wrote the committed entry at `index`, if it is still listed. */
export function committedElectionAt(
  { configurations, commitIndex }: RaftState,
  index: number,
): Election | undefined {
  return configurations.at(commitIndex).elections?.findLast((election) => election.index <= index);
}

/**
 * Returns an entry of this follower if the elections in a leader's request show that the leader has
 * another history: one with another leader at `committed`, or with a second leader of a term, whose
 * entries log matching could not tell from this follower's.
 */
export function foreignElection(
  { configurations }: RaftState,
  committed: LogId | undefined,
  request: AppendRequest | InstallSnapshotRequest,
): LogId | undefined {
  const isAppend = request.type === 'appendRequest';
  const theirs = isAppend ? request.elections : request.meta.configuration.elections;
  if (theirs === undefined) return undefined;
  // A snapshot says nothing about the entries after it.
  const isCovered = committed && (isAppend || committed.index <= request.meta.lastIncluded.index);
  if (
    isCovered === true &&
    differAt(committed, configurations.at(committed.index).elections, theirs)
  ) {
    return committed;
  }
  const twin = configurations
    .latest()
    .elections?.find((own) => theirs.some(({ term, id }) => term === own.term && id !== own.id));
  return twin && { term: twin.term, index: twin.index };
}

function differAt(
  entry: LogId,
  own: readonly Election[] | undefined,
  theirs: readonly Election[],
): boolean {
  const other = theirs.findLast(({ index }) => index <= entry.index);
  if (other === undefined) return false;
  const id = own?.find(({ term }) => term === entry.term)?.id ?? other.id;
  return other.term !== entry.term || other.id !== id;
}
