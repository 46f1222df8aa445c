import { advanceChange } from './change.ts';
import { LogIndex, type LogId } from '../../../common/model/ids.ts';
import { releaseMemberReads } from './member-reads.ts';
import type { Outbox } from './outbox.ts';
import { quorumValue } from './quorum.ts';
import { configurationOfState, matchIndexOf, type Leader, type RaftState } from './state.ts';

/**
 * Advances the commit index to the highest entry of the leader's own term that a quorum stores.
 * Entries of earlier terms commit only indirectly, never by counting replicas (§5.4.2, figure 8).
 */
export function advanceCommitAsLeader(state: RaftState, out: Outbox, leader: Leader): void {
  const held = quorumValue(configurationOfState(state), (peer) =>
    matchIndexOf(state, leader, peer),
  );
  const index = LogIndex(held);
  if (index <= state.commitIndex || state.log.termAt(index) !== state.hardState.term) return;
  // A change or a configuration refresh can only proceed if a configuration entry just committed.
  const before = state.commitIndex;
  commitTo(state, out, index);
  if (state.configurations.latest().index > before) advanceChange(state, out, leader);
}

/** Raises the commit index, which never decreases (figure 2). */
export function commitTo(state: RaftState, out: Outbox, index: LogIndex): void {
  if (index <= state.commitIndex) return;
  state.commitIndex = index;
  if (state.lostEntry !== undefined && index >= state.lostEntry.index) state.lostEntry = undefined;
  out.add({ type: 'commit', index });
  if (state.memberReads.byRequestId.size > 0) releaseMemberReads(state, out);
}

/**
 * Records that the local log is durable up to `lastLog`, which counts towards the quorum (§5.3).
 */
export function handleOwnLogDurable(state: RaftState, out: Outbox, lastLog: LogId): void {
  // Ignore the completion of a write whose entries have been overwritten since.
  if (!state.log.holds(lastLog)) return;
  if (lastLog.index > state.durableIndex) state.durableIndex = lastLog.index;
  const { role: leader } = state;
  if (leader.type !== 'leader') return;
  if (lastLog.index > leader.selfMatch) leader.selfMatch = lastLog.index;
  advanceCommitAsLeader(state, out, leader);
}
