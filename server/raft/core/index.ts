/**
 * The public entry point of the Raft core, for programs that drive it directly: test suites written
 * for other implementations, model checkers and simulators. Running a node does not require it.
 *
 * A driver keeps one `RaftState` per node, passes it one event at a time, and performs the effects
 * in order:
 *
 *     const state = createState({ ...CORE_DEFAULTS, id, incarnation, seed }, recovered);
 *     for (const effect of step(state, event)) ...
 *
 * - `persist`, `install`: put both in one queue. `MemoryStorage.write` makes a write durable; until
 *   then a crash loses it. Then send its `thenSend` and pass the `persisted` event to `step`.
 * - `send`: messages may be lost, duplicated and reordered.
 * - `commit`: apply the entries, then report `applied`.
 * - `fetch`: pass the result of `MemoryStorage.read` to `step`.
 * - `sendSnapshot`: send an `installSnapshotRequest` for `state.snapshot`, or report
 *   `snapshotSendFailed`.
 * - `downloadSnapshot`: report `snapshotDownloaded` or `snapshotDownloadFailed`.
 * - All other effects are notifications.
 *
 * Only `tick` fires timers. A tick at `state.electionDeadline` starts a campaign (§5.2). A leader
 * sends ten heartbeats per election timeout, so with `electionTimeoutMs: 10` one millisecond is one
 * heartbeat interval.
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
export { parsePeerId } from '../../../common/model/peer-id.ts';
export {
  Incarnation,
  LogIndex,
  MonotonicMs,
  Term,
  type LogId,
  type PeerId,
} from '../../../common/model/ids.ts';
export type { Effect } from './effect.ts';
export type { LogEntry } from './entry.ts';
export type { Event, HardState, Proposal, ReadConsistency, RequestId } from './event.ts';
export type { Configuration, ConfigurationRecord, MembershipChange } from './membership.ts';
export type { Message, SnapshotMeta } from './message.ts';
export type { Recovered } from './recovered.ts';
export type { Rejection } from '../../../common/model/rejection.ts';
