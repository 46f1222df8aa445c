import { recordVoters } from './log-continuity.ts';
import { membersOf } from './configuration.ts';
import { entryBytes, type LogEntry } from './entry.ts';
import { formatMismatch } from './format-version.ts';
import {
  LogIndex,
  next,
  previous,
  type Incarnation,
  type Term,
} from '../../../common/model/ids.ts';
import { envelope, type Outbox } from './outbox.ts';
import { becomeProbe, createProgress, type Progress } from './progress.ts';
import { hasQuorum } from './quorum.ts';
import { configurationOfState, counts, progressOf, type Leader, type RaftState } from './state.ts';

/** Makes the leader track exactly the other members and the peers that are catching up. */
export function syncProgress(state: RaftState, leader: Leader): void {
  const tracked = new Set(membersOf(configurationOfState(state)));
  for (const peer of leader.change?.added ?? []) tracked.add(peer);
  tracked.delete(state.options.id);
  for (const peer of leader.progress.keys()) if (!tracked.has(peer)) leader.progress.delete(peer);
  const start = { lastIndex: state.log.lastIndex(), now: state.now };
  for (const peer of tracked) {
    if (!leader.progress.has(peer)) leader.progress.set(peer, createProgress(peer, start));
  }
}

/** Appends entries to the leader's log and replicates them (§5.3). */
export function appendAsLeader(
  state: RaftState,
  out: Outbox,
  leader: Leader,
  entries: readonly LogEntry[],
): void {
  state.log.append(entries);
  out.append(entries);
  for (const entry of entries) {
    if (entry.kind !== 'configuration') continue;
    const { index, term } = entry.id;
    recordVoters(state, entry.configuration.configuration, term);
    state.configurations.append({ ...entry.configuration, index }, term);
    raiseReadonlyIndexes(leader, index);
    // The new configuration may have voters that have not granted a follower lease yet.
    leader.leaseMs = 0;
    syncProgress(state, leader);
    evaluateReadonly(state, leader);
  }
  replicateToAll(state, out, leader);
}

/** Re-evaluates whether enough members are writable (braft majority read-only mode). */
export function evaluateReadonly(state: RaftState, leader: Leader): void {
  const writable = hasQuorum(configurationOfState(state), (peer) => {
    if (peer === state.options.id) return !state.readonly;
    return progressOf(leader, peer).readonlyIndex === 0;
  });
  leader.majorityReadonly = !writable;
}

/** Sends each follower its missing entries, as far as its in-flight window allows. */
export function replicateToAll(state: RaftState, out: Outbox, leader: Leader): void {
  for (const progress of leader.progress.values()) replicate(state, out, progress);
}

/**
 * Sends a follower its missing entries: one probe at a time until the match index is known, then
 * pipelined. Offers a snapshot if the entries are compacted (§5.3, §7; dissertation §10.2.1).
 */
export function replicate(state: RaftState, out: Outbox, progress: Progress): void {
  if (progress.mode === 'snapshot' || progress.fetching || progress.probing) return;
  if (progress.conflict !== undefined) return;
  // A member that was added before it started may turn out to be too old for the group's data.
  if (formatMismatch(state, progress.peer) !== undefined) return;
  if (progress.mode === 'probe') {
    sendNext(state, out, progress);
    return;
  }
  while (windowOpen(state, progress) && progress.nextIndex <= sendableEnd(state, progress)) {
    if (!sendNext(state, out, progress)) return;
  }
}

/** Sends a loss check: an empty append that the follower rejects if it missed an earlier one. */
export function sendLossCheck(state: RaftState, out: Outbox, progress: Progress): void {
  const { checkedAfter, matchIndex, nextIndex } = progress;
  // A response can take longer than the check interval, so resend an outstanding check unchanged.
  const isOpen = checkedAfter !== undefined && checkedAfter > matchIndex;
  const before = isOpen && state.log.termAt(checkedAfter) ? checkedAfter : previous(nextIndex);
  const term = state.log.termAt(before);
  if (term !== undefined) {
    progress.checkedAfter = before;
    sendAppend(state, out, progress, { term, index: before, entries: [] });
    return;
  }
  // The entries in flight have been compacted. Probe again, which may lead to a snapshot.
  becomeProbe(progress);
  replicate(state, out, progress);
}

/** Sends entries that were read from disk. Returns false if they are missing or outdated. */
export function sendFetched(
  state: RaftState,
  out: Outbox,
  progress: Progress,
  entries: readonly LogEntry[],
): boolean {
  const before = previous(progress.nextIndex);
  const term = state.log.termAt(before);
  const first = entries[0];
  const current =
    first?.id.index === progress.nextIndex &&
    term !== undefined &&
    entries.every(({ id }) => state.log.holds(id));
  return current && sendAppend(state, out, progress, { term, index: before, entries });
}

/** Offers the latest snapshot and pauses appends until the follower has installed it (§7). */
export function offerSnapshot(state: RaftState, out: Outbox, progress: Progress): void {
  progress.mode = 'snapshot';
  progress.inFlight.clear();
  progress.snapshotOfferedAt = state.now;
  const { to, toIncarnation, term } = envelope(state, progress.peer);
  out.add({ type: 'sendSnapshot', to, toIncarnation, term });
}

/** Whether a response comes from the member's expected incarnation. Pins the first one seen. */
export function acceptsResponseFrom(
  state: RaftState,
  progress: Progress,
  incarnation: Incarnation,
): boolean {
  if (!counts(state, progress.peer, incarnation)) return false;
  // A member must be removed before it can rejoin with a new disk, which resets its progress.
  progress.incarnation ??= incarnation;
  return progress.incarnation === incarnation;
}

/** Sends the next batch, which may be empty. Returns false if it needs a snapshot or a fetch. */
function sendNext(state: RaftState, out: Outbox, progress: Progress): boolean {
  const before = previous(progress.nextIndex);
  const term = state.log.termAt(before);
  if (term === undefined || progress.nextIndex < state.log.firstIndex()) {
    offerSnapshot(state, out, progress);
    return false;
  }
  const end = sendableEnd(state, progress);
  if (progress.nextIndex > end) {
    return sendAppend(state, out, progress, { term, index: before, entries: [] });
  }
  const bytesMax = state.options.appendBytesMax;
  const entries = state.log.batchFrom(progress.nextIndex, { to: end, bytesMax });
  if (entries === undefined) {
    progress.fetching = true;
    const { peer, nextIndex: from } = progress;
    out.add({ type: 'fetch', peer, from, to: end, bytesMax });
    return false;
  }
  return sendAppend(state, out, progress, { term, index: before, entries });
}

function sendAppend(
  state: RaftState,
  out: Outbox,
  progress: Progress,
  append: {
    readonly term: Term;
    readonly index: LogIndex;
    readonly entries: readonly LogEntry[];
  },
): true {
  const { term, index, entries } = append;
  // Once a probe has shown that the histories agree, terms and indexes identify the entries.
  const elections = progress.mode === 'probe' ? state.configurations.latest().elections : undefined;
  out.send({
    ...envelope(state, progress.peer),
    type: 'appendRequest',
    previous: { term, index },
    entries,
    commitIndex: state.commitIndex,
    ...(elections && { elections }),
  });
  if (progress.mode === 'probe') {
    progress.probing = true;
    return true;
  }
  const last = entries.at(-1)?.id.index;
  if (last === undefined) return true;
  progress.nextIndex = next(last);
  const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
  progress.inFlight.add(last, { entries: entries.length, bytes });
  return true;
}

function windowOpen(state: RaftState, progress: Progress): boolean {
  const { inFlightEntriesMax, inFlightBytesMax } = state.options;
  const { inFlight } = progress;
  return inFlight.entries() < inFlightEntriesMax && inFlight.bytes() < inFlightBytesMax;
}

/** Returns the last index that the follower may receive, which is limited while it is read-only. */
function sendableEnd(state: RaftState, progress: Progress): LogIndex {
  const last = state.log.lastIndex();
  return progress.readonlyIndex === 0 ? last : LogIndex(Math.min(last, progress.readonlyIndex - 1));
}

/** Lets a configuration entry reach read-only followers, along with the entries before it. */
function raiseReadonlyIndexes(leader: Leader, index: LogIndex): void {
  for (const progress of leader.progress.values()) {
    if (progress.readonlyIndex > 0) progress.readonlyIndex = index + 1;
  }
}

/** Whether a snapshot offer is older than the election timeout and may be sent again. */
export function snapshotOfferExpired(state: RaftState, progress: Progress): boolean {
  return state.now >= progress.snapshotOfferedAt + state.timing.electionTimeoutMs;
}
