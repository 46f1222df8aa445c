// An extension. Raft identifies an entry by its term and index (§5.3), which assumes that no
// majority forgets its votes. Older copies of disks can elect a second leader for the same term.
import { next } from '../../../proto/model/ids.ts';
import type { Election } from './membership.ts';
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
