// The API of the Raft library. server/library publishes it as `atomicraft-raft`.
export { RaftError, type RaftErrorCode } from '../../common/model/error.ts';
export { fail, unreachable } from './core/assert.ts';
export { membersOf } from './core/configuration.ts';
export type { ReadConsistency } from './core/event.ts';
export type { FormatStatus } from './core/format-version.ts';
export type { LogContinuity } from './core/log-continuity.ts';
export { hasQuorum } from './core/quorum.ts';
export {
  Incarnation,
  Lineage,
  LogIndex,
  Term,
  type LogId,
  type MonotonicMs,
  type PeerId,
} from '../../common/model/ids.ts';
export type { CommitPosition } from '../../common/model/commit-position.ts';
export { continues, type Origin } from '../../common/model/lineage-path.ts';
export type {
  Configuration,
  ConfigurationRecord,
  IndexedConfiguration,
} from './core/membership.ts';
export {
  ANY_PEER,
  parsePeerId,
  parsePeers,
  peerAddress,
  peerFields,
  peersText,
  type ParsedPeerId,
  type PeerFields,
} from '../../common/model/peer-id.ts';
export { crc32c } from '../../common/files/crc32c.ts';
export { systemClock, type Clock } from './clock/clock.ts';
export { silentLogger, type LogFields, type Logger } from '../../common/logging/logger.ts';
export { Node, type ReadOptions } from './node/node.ts';
export { faultTolerance, isResponsive } from './node/fault-tolerance.ts';
export { Problems } from './node/health/problems.ts';
export type { Problem, ProblemKind } from '../../common/model/problem.ts';
export { raftStat } from './node/raft-stat.ts';
export type { ChangeGuard, MembershipResult, NodeApi, ResetPlan } from './node/node-api.ts';
export type { NodeOptions, Task } from './node/node-options.ts';
export type { NodeStorage } from './storage/node-storage.ts';
export type { LeaderLeaseStatus, NodeState, NodeStatus, PeerStatus } from './node/node-status.ts';
export type {
  ApplyIterator,
  LeaderChangeContext,
  NodeError,
  StateMachine,
} from './node/state-machine.ts';
export type {
  SnapshotFiles,
  SnapshotReader,
  SnapshotWriter,
} from './storage/snapshot/snapshot-storage.ts';
