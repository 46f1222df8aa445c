import { fail } from './assert.ts';
import { counts, type Leader, type RaftState } from './state.ts';

/**
 * Checks the invariants that hold after every step and that a single node can verify (Raft paper,
 * figures 2 and 3). Called by tests and the simulation.
 *
 * @throws InvariantError with the violated invariant and the values involved.
 */
export function checkState(state: RaftState): void {
  const { log, commitIndex, appliedIndex, role, hardState, durableHardState } = state;
  const { term, votedFor } = hardState;
  const last = log.lastId();
  if (commitIndex > last.index) {
    fail(`commit index ${commitIndex} is above last index ${last.index}`);
  }
  if (log.firstIndex() > last.index + 1) {
    fail(`the log starts at ${log.firstIndex()} but ends at ${last.index}`);
  }
  if (appliedIndex > commitIndex) {
    fail(`applied index ${appliedIndex} is above commit index ${commitIndex}`);
  }
  if (last.term > term) fail(`the last entry has term ${last.term}, above current term ${term}`);
  if (durableHardState.term > term) {
    fail(`durable term ${durableHardState.term} is above current term ${term}`);
  }
  if ((role.type === 'candidate' || role.type === 'leader') && votedFor !== state.options.id) {
    fail(`the ${role.type} of term ${term} voted for ${votedFor ?? 'no node'}`);
  }
  if (role.type === 'leader') checkLeader(state, role);
}

function checkLeader(state: RaftState, { startIndex, selfMatch, progress }: Leader): void {
  const { id, incarnation } = state.options;
  const { term } = state.hardState;
  const { term: durableTerm } = state.durableHardState;
  const last = state.log.lastIndex();
  if (state.leader !== id) fail(`leader ${id} follows ${state.leader ?? 'no node'}`);
  if (durableTerm !== term) fail(`the leader of term ${term} has durable term ${durableTerm}`);
  if (!counts(state, id, incarnation)) {
    fail(`leader ${id} is not bound to its incarnation ${incarnation}`);
  }
  if (last < startIndex) fail(`the leader's first entry ${startIndex} is above last index ${last}`);
  if (selfMatch > last) fail(`the leader's match index ${selfMatch} is above last index ${last}`);
  for (const { peer, matchIndex, nextIndex } of progress.values()) {
    if (nextIndex <= matchIndex) {
      fail(`next index ${nextIndex} of ${peer} is not above match index ${matchIndex}`);
    }
    if (matchIndex > last) fail(`match index ${matchIndex} of ${peer} is above last index ${last}`);
  }
  const { index } = state.configurations.latest();
  if (index > last) fail(`configuration index ${index} is above last index ${last}`);
}
