import type { RaftState } from '../../../server/raft/core/state.ts';
import { check } from './violation.ts';

/**
 * Checks that requesting pre-votes does not change the term (dissertation §9.6). Otherwise a
 * partitioned node would depose a healthy leader when it rejoins.
 */
export function checkPreVote({ options, role, hardState }: RaftState, termBefore: number): void {
  check(
    role.type !== 'preCandidate' || hardState.term === termBefore,
    'pre-vote',
    () =>
      `${options.id} raises its term from ${termBefore} to ${hardState.term} to request pre-votes`,
  );
}
