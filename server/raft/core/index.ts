/**
 * The Raft core's public entry, for programs that drive it themselves: tests that were written for
 * another implementation, model checkers, simulators. Nodes need none of this.
 *
 * A driver keeps one `RaftState` for each node, hands it one event after the other, and carries out
 * the effects in order:
 *
 *     const state = createState({ ...CORE_DEFAULTS, id, incarnation, seed }, recovered);
 *     for (const effect of step(state, event)) ...
 *
 * - `persist`, `install`: one queue for both; `MemoryStorage.write` makes one durable. Then send its
 *   `thenSend`, and give its `persisted` event to `step`. Before that a crash loses the write.
 * - `send`: may be lost, repeated and reordered.
 * - `commit`: apply, then say so by `applied`.
 * - `fetch`: answer with what `MemoryStorage.read` returns.
 * - `sendSnapshot`: send an `installSnapshotRequest` of `state.snapshot`, or say `snapshotSendFailed`.
 * - `downloadSnapshot`: answer with `snapshotDownloaded` or `snapshotDownloadFailed`.
 * - all others tell what happened.
 *
 * Time passes by `tick` alone. One at `state.electionDeadline` makes a node campaign (§5.2). A leader
 * sends heartbeats ten times in an election timeout: `electionTimeoutMs: 10` counts in them.
 */
export { step } from './step.ts';
export { createState, type RaftState } from './state.ts';
export { CORE_DEFAULTS, type CoreOptions } from './options.ts';
export { MemoryStorage, type MemoryContent } from './memory-storage.ts';
export { checkState } from './invariants.ts';
export {
  configurationText,
  effectText,
  entryText,
  messageName,
  messageText,
  statusText,
} from './text.ts';
export { parsePeerId } from '../../../proto/model/peer-id.ts';
export {
  Incarnation,
  LogIndex,
  MonotonicMs,
  Term,
  type LogId,
  type PeerId,
} from '../../../proto/model/ids.ts';
export type { Effect } from './effect.ts';
export type { LogEntry } from './entry.ts';
export type { Event, HardState, Proposal, ReadConsistency, Ticket } from './event.ts';
export type { Configuration, ConfigurationRecord, MembershipChange } from './membership.ts';
export type { Message, SnapshotMeta } from './message.ts';
export type { Recovered } from './recovered.ts';
export type { Refusal } from '../../../proto/model/rejection.ts';
