import type { CommitPosition } from '../../../common/model/commit-position.ts';
import { LogIndex } from '../../../common/model/ids.ts';
import { committedElectionAt } from '../core/elections.ts';
import type { RaftState } from '../core/state.ts';
import type { Identity } from '../storage/meta/identity-storage.ts';

/** Implements `NodeApi.commitPosition`. */
export function commitPositionOf(
  state: RaftState,
  { lineage, reset }: Identity,
): CommitPosition | undefined {
  // A rollback discards the entries of a planned reset, and the same plan may be applied again.
  const isFinal = reset?.planned === undefined || reset.planned.phase === 'reopened';
  const index = state.commitIndex;
  const term = state.log.termAt(index);
  if (lineage === undefined || term === undefined || !isFinal) return undefined;
  const election = committedElectionAt(state, index);
  return { lineage, term, index, electionId: election?.term === term ? election.id : undefined };
}

/** Implements `NodeApi.lacksPosition`. */
export function lacksPosition(
  state: RaftState,
  identity: Identity,
  { lineage, term, index, electionId }: CommitPosition,
): boolean {
  if (lineage !== identity.lineage) return false;
  if (index > state.commitIndex) return true;
  const election = committedElectionAt(state, index);
  if (election !== undefined) {
    return election.term !== term || (electionId !== undefined && electionId !== election.id);
  }
  const ownTerm = state.log.termAt(LogIndex(index));
  if (ownTerm !== undefined) return ownTerm !== term;
  // The entry is compacted, and only an upper bound of its term is known.
  return term > (state.snapshot?.lastIncluded.term ?? Infinity);
}
