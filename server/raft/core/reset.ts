import { resetRecord } from './configuration.ts';
import type { Event } from './event.ts';
import type { Outbox } from './outbox.ts';
import type { RaftState } from './state.ts';
import { becomeFollower, reasonOf } from './step-down.ts';

type Reset = Extract<Event, { type: 'resetPeers' }>;
type Undo = Extract<Event, { type: 'undoReset' }>;

/** Handles braft's reset_peers and its rollback. */
export function handleReset(state: RaftState, out: Outbox, event: Reset | Undo): void {
  if (event.type === 'resetPeers') resetPeers(state, out, event);
  else undoReset(state, out, event);
}

/** Adopts the new voters in a new term, on this node only. */
function resetPeers(state: RaftState, out: Outbox, event: Reset): void {
  const { requestId, voters, term, lastLog } = event;
  const latest = state.configurations.latest();
  const { configuration } = latest;
  const busy = state.role.type === 'leader' && state.role.change !== undefined;
  if (voters.size === 0) {
    return out.reject(requestId, reasonOf('EINVAL', 'new_peers is empty'));
  }
  if (busy) return out.reject(requestId, reasonOf('EBUSY', 'is changing the configuration'));
  const same =
    configuration.outgoing === undefined &&
    configuration.voters.size === voters.size &&
    [...voters].every((peer) => configuration.voters.has(peer));
  if (!same) {
    if (term <= state.hardState.term) {
      const text = `the term has advanced to ${state.hardState.term}; retry the reset`;
      return out.reject(requestId, reasonOf('EBUSY', text));
    }
    const record = resetRecord(latest, voters, state.options);
    state.configurations.override({ record, sinceTerm: term, lastLog });
    state.joined = true;
    state.lostEntry = undefined;
    state.hasConflict = false;
    becomeFollower(state, out, { term, leader: undefined, reason: RESET });
    out.configurationChanged();
  }
  out.add({ type: 'done', requestId });
}

/** Restores the log's configuration. The term is kept, as this node may have voted in it. */
function undoReset(state: RaftState, out: Outbox, { requestId }: Undo): void {
  if (!state.configurations.isOverridden()) {
    const text = 'cannot roll back the reset: the log holds an entry of the new lineage';
    return out.reject(requestId, reasonOf('EPERM', text));
  }
  state.configurations.endOverride();
  becomeFollower(state, out, { term: state.hardState.term, leader: undefined, reason: RESET });
  out.configurationChanged();
  out.add({ type: 'done', requestId });
}

const RESET = reasonOf('ESETPEER', 'the peers were reset');
