import type { CommitPosition } from '../../../proto/model/commit-position.ts';
import { LogIndex } from '../../../proto/model/ids.ts';
import type { RaftState } from '../core/state.ts';
import type { Identity } from '../storage/meta/identity-storage.ts';

/** Implements `NodeApi.commitPosition`. */
export function commitPositionOf(
  { log, commitIndex: index }: RaftState,
  { lineage, reset }: Identity,
): CommitPosition | undefined {
  // A rollback discards the entries of a planned reset, and the same plan may be applied again.
  const isFinal = reset?.planned === undefined || reset.planned.phase === 'reopened';
  const term = log.termAt(index);
  if (lineage === undefined || term === undefined || !isFinal) return undefined;
  return { lineage, term, index };
}

/** Implements `NodeApi.lacksPosition`. */
export function lacksPosition(
  { log, commitIndex, snapshot }: RaftState,
  { lineage }: Identity,
  position: CommitPosition,
): boolean {
  if (position.lineage !== lineage) return false;
  if (position.index > commitIndex) return true;
  const term = log.termAt(LogIndex(position.index));
  if (term !== undefined) return term !== position.term;
  if (snapshot === undefined) return false;
  // Every term begins with a configuration, so the entries from the last one on share a term.
  const { lastIncluded, configurationIndex } = snapshot;
  if (position.index >= configurationIndex) return position.term !== lastIncluded.term;
  return position.term > lastIncluded.term;
}
