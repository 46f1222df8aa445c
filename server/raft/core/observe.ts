import { membersOf } from './configuration.ts';
import { MonotonicMs } from '../../../common/model/ids.ts';
import type { Progress } from './progress.ts';
import { quorumValue } from './quorum.ts';
import { configurationOfState, progressOf, type RaftState } from './state.ts';

export { isLeaseValid, leaseState } from './reads.ts';

/** Returns the leader's progress for members and for peers still catching up (braft get_status). */
export function followersOf(state: RaftState): {
  readonly members: readonly Progress[];
  readonly catchingUp: readonly Progress[];
} {
  if (state.role.type !== 'leader') return { members: [], catchingUp: [] };
  const members = membersOf(configurationOfState(state));
  const all = [...state.role.progress.values()];
  return {
    members: all.filter(({ peer }) => members.has(peer)),
    catchingUp: all.filter(({ peer }) => !members.has(peer)),
  };
}

/** Returns the stage of the current membership change, using braft's stage names. */
export function changeStage(state: RaftState): 'none' | 'catchingUp' | 'joint' | 'stable' {
  const { role } = state;
  return role.type === 'leader' ? (role.change?.stage ?? 'none') : 'none';
}

/** Whether proposals are rejected because this node or a majority is read-only (as in braft). */
export function isReadonly(state: RaftState): boolean {
  return state.readonly || (state.role.type === 'leader' && state.role.majorityReadonly);
}

/** Returns when each timer fires next; undefined if it does not run in this role (§5.2). */
export function deadlines(state: RaftState): {
  readonly election: MonotonicMs | undefined;
  readonly vote: MonotonicMs | undefined;
  readonly stepDown: MonotonicMs | undefined;
} {
  const { type } = state.role;
  return {
    election: type === 'follower' ? state.electionDeadline : undefined,
    vote: type === 'preCandidate' || type === 'candidate' ? state.electionDeadline : undefined,
    stepDown: stepDownDeadline(state),
  };
}

/** Returns when a leader steps down unless it hears from a majority again. */
function stepDownDeadline(state: RaftState): MonotonicMs | undefined {
  const { role, options } = state;
  if (role.type !== 'leader' || !options.checkQuorum) return undefined;
  const heardAt = quorumValue(configurationOfState(state), (peer) =>
    peer === options.id ? state.now : progressOf(role, peer).lastContact,
  );
  return MonotonicMs(heardAt + state.timing.electionTimeoutMs);
}
