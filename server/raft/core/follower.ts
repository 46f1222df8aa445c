import { recordLogReset, recordVoters } from './log-continuity.ts';
import { commitTo } from './commit.ts';
import type { LogEntry, LogWrite } from './entry.ts';
import type { OfferedSnapshot } from './event.ts';
import { detectConflict, detectOwnRegression, logReport } from './history.ts';
import { LogIndex, type LogId } from '../../../common/model/ids.ts';
import type {
  AppendOutcome,
  AppendRequest,
  HeartbeatRequest,
  InstallSnapshotRequest,
  Message,
  SnapshotMeta,
} from './message.ts';
import { releaseMemberReads } from './member-reads.ts';
import { replyEnvelope, type Outbox } from './outbox.ts';
import {
  followerLeaseMs,
  resetElectionDeadline,
  TRANSFER_FORGOTTEN,
  type RaftState,
} from './state.ts';
import { becomeFollower, reasonOf } from './step-down.ts';

/**
 * The leader does not wait for a follower's state machine, which can be busy with a snapshot for seconds.
 * This many bytes of its backlog stay in memory, or up to twice as many, and it reads the rest from disk.
 */
const BACKLOG_BYTES = 4 * (1 << 20);

/** Handles AppendEntries (figure 2). */
export function handleAppendRequest(state: RaftState, out: Outbox, request: AppendRequest): void {
  const followed = followLeader(state, out, request);
  if (detectConflict(state, out, request)) return;
  if (!followed) return respond(state, out, request, rejectionOf(state, request));
  const { previous, entries } = afterCommitted(state, request);
  if (!state.log.holds(previous)) {
    return respond(state, out, request, rejectionOf(state, request));
  }
  const write = reconcile(state, entries);
  appendAsFollower(state, out, write);
  const matchIndex = LogIndex(previous.index + entries.length);
  respond(state, out, request, { accepted: true, matchIndex });
  // Commit only up to matchIndex: later entries may still be from a deposed leader (§5.3).
  commitTo(state, out, LogIndex(Math.min(request.commitIndex, matchIndex)));
}

/**
 * Strips the committed prefix from a request, since committed entries are never rewritten.
 */
function afterCommitted(
  { commitIndex, log }: RaftState,
  { previous, entries }: AppendRequest,
): Pick<AppendRequest, 'previous' | 'entries'> {
  if (previous.index >= commitIndex) return { previous, entries };
  const term = log.termAt(commitIndex) ?? previous.term;
  return {
    previous: { index: commitIndex, term },
    entries: entries.slice(commitIndex - previous.index),
  };
}

/** Handles a heartbeat: follows the leader, updates the commit index and acknowledges the round. */
export function handleHeartbeatRequest(
  state: RaftState,
  out: Outbox,
  request: HeartbeatRequest,
): void {
  const followed = followLeader(state, out, request);
  if (detectConflict(state, out, request)) return;
  const regressed = followed && detectOwnRegression(state, out, request);
  if (followed) recordTransferId(state, request);
  // Without the entry's term, this log cannot be verified against the leader's.
  if (followed && !regressed && request.commitTerm !== 0) commitTo(state, out, request.commitIndex);
  respondToHeartbeat(state, out, request, { followed, regressed });
}

function respondToHeartbeat(
  state: RaftState,
  out: Outbox,
  request: HeartbeatRequest,
  { followed, regressed }: { readonly followed: boolean; readonly regressed: boolean },
): void {
  const respond: Message = {
    ...replyEnvelope(state, request),
    type: 'heartbeatResponse',
    // Rounds start at 1, so a response to a stale or conflicting leader confirms no round.
    round: followed ? request.round : 0,
    transferId: followed ? request.transferId : 0,
    readonly: state.readonly,
    installing: state.downloading !== undefined,
    followerLeaseMs: followerLeaseMs(state),
    hasSpace: state.hasSpace,
    ...logReport(state),
    ...(regressed && { regressed }),
    ...(state.impaired && { impaired: true }),
    ...(state.unreachableVoters.length > 0 && { unreachableVoters: state.unreachableVoters }),
  };
  // Persist the term first. Otherwise the node could restart without its follower lease.
  // Responses are dropped meanwhile if the disk is stalled, because they would pile up.
  if (state.durableHardState.term >= state.hardState.term) out.send(respond);
  else if (!state.impaired) out.sendDurably(respond);
}

/** Handles InstallSnapshot (figure 13) by starting the download. The log is replaced afterwards. */
export function handleInstallSnapshotRequest(
  state: RaftState,
  out: Outbox,
  request: InstallSnapshotRequest,
): void {
  const { lastIncluded } = request.meta;
  const followed = followLeader(state, out, request);
  if (detectConflict(state, out, request)) return;
  if (!followed || lastIncluded.index <= state.commitIndex) {
    return out.sendDurably({
      ...replyEnvelope(state, request),
      type: 'installSnapshotResponse',
      accepted: followed,
      matchIndex: state.commitIndex,
    });
  }
  const { downloading } = state;
  const { meta, from, copyId } = request;
  // An offer from a different leader replaces the download, as the old leader may be gone.
  const isSame = downloading?.meta.lastIncluded.index === lastIncluded.index;
  if (isSame && downloading.from === from) return;
  state.downloading = { meta, from, copyId };
  out.add({ type: 'downloadSnapshot', meta, from, copyId });
}

/** Installs a downloaded snapshot, unless the commit index has reached it in the meantime (§7). */
export function handleSnapshotDownloaded(
  state: RaftState,
  out: Outbox,
  offer: OfferedSnapshot,
): void {
  if (!isDownloading(state, offer)) return;
  const { meta } = offer;
  state.downloading = undefined;
  resetElectionDeadline(state);
  if (meta.lastIncluded.index <= state.commitIndex || state.role.type === 'leader') return;
  // If the log contains the snapshot's last entry, the entries after it remain valid (§7).
  const resetLog = !state.log.holds(meta.lastIncluded);
  const base = { ...meta.configuration, index: meta.configurationIndex };
  if (resetLog) {
    recordLogReset(state, meta);
    state.log.reset(meta.lastIncluded);
    state.durableIndex = meta.lastIncluded.index;
    state.recoveredCommitIndex = LogIndex(0);
  } else {
    state.log.compactTo(LogIndex(meta.lastIncluded.index + 1));
  }
  const keepAfter = resetLog ? LogIndex(Number.MAX_SAFE_INTEGER) : meta.lastIncluded.index;
  state.configurations.restart(base, meta.lastIncluded.term, keepAfter);
  state.snapshot = meta;
  state.commitIndex = meta.lastIncluded.index;
  if (state.commitIndex >= (state.lostEntry?.index ?? 0)) state.lostEntry = undefined;
  out.install(meta, resetLog);
  releaseMemberReads(state, out);
  respondInstalled(state, out, meta);
}

export function handleSnapshotDownloadFailed(state: RaftState, offer: OfferedSnapshot): void {
  if (isDownloading(state, offer)) state.downloading = undefined;
}

function isDownloading({ downloading }: RaftState, { meta, copyId }: OfferedSnapshot): boolean {
  return (
    downloading?.copyId === copyId &&
    downloading.meta.lastIncluded.index === meta.lastIncluded.index
  );
}

/**
 * Accepts the sender as the leader of its term. Returns false if the term is stale, or if the term
 * already has a different leader; that conflict is also logged (braft ELEADERCONFLICT).
 */
function followLeader(
  state: RaftState,
  out: Outbox,
  request: AppendRequest | HeartbeatRequest | InstallSnapshotRequest,
): boolean {
  const { term, from } = request;
  if (term < state.hardState.term) return false;
  const sameTerm = term === state.hardState.term;
  const { leader } = state;
  if (sameTerm && leader !== undefined && leader !== from) {
    const fields = { term, leader, other: from };
    out.note('error', 'two leaders in one term; rejecting the second', fields);
    return false;
  }
  if (!sameTerm || leader === undefined || state.role.type !== 'follower') {
    const reason = reasonOf('ENEWLEADER', `following ${from} in term ${term}`);
    becomeFollower(state, out, { term, leader: from, reason });
  }
  if (request.toIncarnation === state.options.incarnation) state.joined = true;
  state.lastLeaderContact = state.now;
  state.leaderDisconnectedAt = undefined;
  resetElectionDeadline(state);
  return true;
}

/**
 * Returns the write that starts at the first missing or conflicting entry (figure 2, steps 3-4).
 */
function reconcile(state: RaftState, entries: readonly LogEntry[]): LogWrite {
  for (const [position, entry] of entries.entries()) {
    const ours = state.log.termAt(entry.id.index);
    if (ours === entry.id.term) continue;
    const rest = entries.slice(position);
    return ours === undefined ? { entries: rest } : { entries: rest, truncateFrom: entry.id.index };
  }
  return { entries: [] };
}

function appendAsFollower(state: RaftState, out: Outbox, write: LogWrite): void {
  const { truncateFrom, entries } = write;
  if (truncateFrom !== undefined) {
    state.logBreaks++;
    state.log.truncateFrom(truncateFrom);
    state.durableIndex = LogIndex(Math.min(state.durableIndex, truncateFrom - 1));
    state.recoveredCommitIndex = LogIndex(Math.min(state.recoveredCommitIndex, truncateFrom - 1));
    if (state.configurations.truncateFrom(truncateFrom)) out.configurationChanged();
    out.truncate(truncateFrom);
  }
  state.log.evict(LogIndex(Math.min(state.commitIndex, state.durableIndex)), BACKLOG_BYTES);
  state.log.append(entries);
  out.append(entries);
  for (const entry of entries) {
    if (entry.kind !== 'configuration') continue;
    const { index, term } = entry.id;
    recordVoters(state, entry.configuration.configuration, term);
    state.configurations.append({ ...entry.configuration, index }, term);
  }
}

function respond(
  state: RaftState,
  out: Outbox,
  request: AppendRequest,
  outcome: AppendOutcome,
): void {
  const reply: Message = {
    ...replyEnvelope(state, request),
    type: 'appendResponse',
    outcome,
    readonly: state.readonly,
  };
  // An acceptance asserts that the entries are durable. A rejection need not wait for the disk.
  if (outcome.accepted) out.sendDurably(reply);
  else out.send(reply);
}

function rejectionOf(state: RaftState, request: AppendRequest): AppendOutcome {
  const { index, term } = request.previous;
  const hint: LogId = state.log.lastIdNotAbove(index, term);
  return { accepted: false, previousIndex: index, hint };
}

function respondInstalled(state: RaftState, out: Outbox, meta: SnapshotMeta): void {
  const { leader } = state;
  if (leader === undefined) return;
  const { term } = state.hardState;
  const { id, incarnation } = state.options;
  out.sendDurably({
    type: 'installSnapshotResponse',
    term,
    from: id,
    fromIncarnation: incarnation,
    to: leader,
    toIncarnation: meta.configuration.configuration.incarnations.get(leader),
    accepted: true,
    matchIndex: meta.lastIncluded.index,
  });
}

function recordTransferId(state: RaftState, request: HeartbeatRequest): void {
  const { term, transferId } = request;
  const { transferSeen: seen } = state;
  const known = seen.term === term && seen.id !== TRANSFER_FORGOTTEN;
  if (!known || seen.id < transferId) state.transferSeen = { term, id: transferId };
}
