/**
 * Detects what Raft assumes never happens: a log that loses acknowledged entries, as when an older
 * copy of a disk is put back, and a leader that was elected with such a log and so lacks committed
 * entries (leader completeness, §5.4.3). Not in braft.
 *
 * Both sides compare the histories. The follower checks each request, because the first one arrives
 * before the leader knows anything about its log. The leader checks each heartbeat response, because
 * only probes and snapshots list the elections, and replication can start or resume without a probe.
 */
import { LogIndex, next, Term, type LogId } from '../../../common/model/ids.ts';
import { membersOf } from './configuration.ts';
import { foreignElection } from './elections.ts';
import type {
  AppendRequest,
  HeartbeatRequest,
  HeartbeatResponse,
  InstallSnapshotRequest,
} from './message.ts';
import type { Outbox } from './outbox.ts';
import { becomeProbe, isRegressed, type Progress } from './progress.ts';
import { configurationOfState, type Leader, type RaftState } from './state.ts';

type LeaderRequest = AppendRequest | HeartbeatRequest | InstallSnapshotRequest;

type LogReport = Pick<
  HeartbeatResponse,
  'lastLog' | 'lastElectionId' | 'committed' | 'committedElectionId'
>;

/** Describes this follower's log, so that the leader can check it against its own history. */
export function logReport(state: RaftState): LogReport {
  const lastLog = state.log.lastId();
  const committed = knownCommitted(state);
  const lastElectionId = electionIdOf(state, lastLog.term);
  const committedElectionId = committed && electionIdOf(state, committed.term);
  return {
    lastLog,
    ...(committed && { committed }),
    ...(lastElectionId !== undefined && { lastElectionId }),
    ...(committedElectionId !== undefined && { committedElectionId }),
  };
}

/** Returns the last entry that this node knows to be committed, if it knows the entry's term. */
function knownCommitted(state: RaftState): LogId | undefined {
  // A reset may give up committed entries. Only those that were applied cannot be taken back.
  const recovered = state.configurations.isOverridden() ? 0 : state.recoveredCommitIndex;
  const index = LogIndex(Math.max(state.commitIndex, recovered));
  const term = state.log.termAt(index);
  return index === 0 || term === undefined ? undefined : { index, term };
}

/**
 * Checks a request of a current leader against the entries that this node must keep. Emits
 * `historyConflict` and returns true if they contradict each other.
 */
export function detectConflict(state: RaftState, out: Outbox, request: LeaderRequest): boolean {
  const entry = isFromCurrentLeader(state, request) ? contradictedEntry(state, request) : undefined;
  if (entry === undefined) return false;
  state.hasConflict = true;
  out.add({ type: 'historyConflict', leader: request.from, term: request.term, entry });
  return true;
}

/**
 * Of two leaders of one term with the same members, only one keeps its quorum. With other members,
 * both can, as when a copy of a disk from before the group grew elects itself.
 */
function isFromCurrentLeader(state: RaftState, { term, from }: LeaderRequest): boolean {
  if (term !== state.hardState.term) return false;
  return from === state.leader || !membersOf(configurationOfState(state)).has(from);
}

function contradictedEntry(state: RaftState, request: LeaderRequest): LogId | undefined {
  if (request.type === 'heartbeatRequest') {
    const { conflict } = request;
    const isOwn = conflict !== undefined && state.log.holds(conflict);
    return isOwn ? conflict : undefined;
  }
  const committed = knownCommitted(state);
  const foreign = foreignElection(state, committed, request);
  if (foreign !== undefined || committed === undefined) return foreign;
  const isContradicted =
    request.type === 'appendRequest'
      ? contradicts(state, committed, closestEntry(request, committed.index))
      : snapshotContradicts(state, committed, request);
  return isContradicted ? committed : undefined;
}

/** Logs that agree at an entry agree before it (§5.3), so one entry of the request decides. */
function closestEntry({ previous, entries }: AppendRequest, index: LogIndex): LogId {
  return entries[Math.min(index - previous.index, entries.length) - 1]?.id ?? previous;
}

function snapshotContradicts(
  state: RaftState,
  committed: LogId,
  { meta: { lastIncluded, configurationIndex } }: InstallSnapshotRequest,
): boolean {
  // Every term starts with a configuration, so all entries from the last one on have the same term.
  const isInLastTerm =
    configurationIndex > 0 &&
    configurationIndex <= committed.index &&
    committed.index <= lastIncluded.index;
  if (isInLastTerm) return lastIncluded.term !== committed.term;
  return contradicts(state, committed, lastIncluded);
}

/** Whether no log can hold both `theirs` and this node's entries up to `committed`. */
function contradicts({ log }: RaftState, committed: LogId, theirs: LogId): boolean {
  if (theirs.index > committed.index) return theirs.term < committed.term;
  const term = log.termAt(theirs.index);
  return term === undefined ? theirs.term > committed.term : theirs.term !== term;
}

/**
 * Returns true, and records the loss, if this follower lacks the heartbeat's committed entry. The
 * leader names only entries that the follower acknowledged in this term, and an intact log keeps
 * those, so a delayed or duplicated heartbeat cannot cause a false alarm.
 */
export function detectOwnRegression(
  state: RaftState,
  out: Outbox,
  { commitIndex: index, commitTerm }: HeartbeatRequest,
): boolean {
  if (index <= state.commitIndex) return false;
  const isTermKnown = commitTerm !== UNKNOWN_TERM;
  const own = state.log.termAt(index);
  if (own !== undefined && (!isTermKnown || own === commitTerm)) return false;
  if (state.lostEntry === undefined) {
    out.add({ type: 'logRegressed', peer: state.options.id, acknowledged: index });
    state.lostEntry = { index, term: isTermKnown ? commitTerm : state.log.lastId().term };
  }
  return true;
}

/** Compares what a follower reports about its log with what the leader knows. */
export function checkFollowerLog(
  state: RaftState,
  out: Outbox,
  { leader, progress }: { readonly leader: Leader; readonly progress: Progress },
  response: HeartbeatResponse,
): void {
  const conflict = foreignEntry(state, response);
  if (conflict !== undefined && progress.conflict === undefined) {
    const fields = { peer: progress.peer, index: conflict.index, term: conflict.term };
    out.note('error', "a follower holds entries that are not in this leader's history", fields);
  }
  progress.conflict = conflict;
  // Responses to the rounds before the repair report the same loss again.
  if (response.regressed === true && response.round > (progress.regression?.round ?? 0)) {
    startRepair(out, leader, progress, response.lastLog);
  }
}

function startRepair(out: Outbox, leader: Leader, progress: Progress, lastLog: LogId): void {
  const { peer, matchIndex } = progress;
  if (!isRegressed(progress)) out.add({ type: 'logRegressed', peer, acknowledged: matchIndex });
  const lost = LogIndex(Math.max(matchIndex, progress.regression?.matchIndex ?? 0));
  progress.regression = { matchIndex: lost, round: leader.round };
  progress.matchIndex = LogIndex(0);
  becomeProbe(progress);
  progress.nextIndex = next(LogIndex(Math.min(lastLog.index, matchIndex)));
}

function foreignEntry(state: RaftState, report: LogReport): LogId | undefined {
  const { committed, committedElectionId, lastLog, lastElectionId } = report;
  const isFromOtherLeader = ({ term }: LogId, electionId: number | undefined): boolean =>
    electionId !== undefined && (electionIdOf(state, term) ?? electionId) !== electionId;
  if (committed !== undefined) {
    if (lacks(state, committed) || isFromOtherLeader(committed, committedElectionId))
      return committed;
  }
  // A disk that forgot its vote can elect a second leader of a term. Replication cannot tell the
  // entries of the two leaders apart, so it cannot replace them even if they are uncommitted.
  return isFromOtherLeader(lastLog, lastElectionId) ? lastLog : undefined;
}

/** Whether this node's history provably lacks `id`. The terms of very old entries are unknown. */
function lacks({ log, configurations }: RaftState, id: LogId): boolean {
  if (id.index > log.lastIndex()) return true;
  const { elections = [] } = configurations.latest();
  const term = log.termAt(id.index) ?? elections.findLast(({ index }) => index <= id.index)?.term;
  return term === undefined ? id.term >= (elections[0]?.term ?? Infinity) : term !== id.term;
}

function electionIdOf({ configurations }: RaftState, term: Term): number | undefined {
  return configurations.latest().elections?.findLast((election) => election.term === term)?.id;
}

const UNKNOWN_TERM = Term(0);
