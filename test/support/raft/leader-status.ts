import { Incarnation, Lineage, LogIndex, Term } from '../../../common/model/ids.ts';
import type { NodeStatus, PeerStatus } from '../../../server/raft/node/node-status.ts';
import { peerId } from './transport-host.ts';

const A = peerId('127.0.0.1:8300');
const B = peerId('127.0.0.1:8301');
const C = peerId('127.0.0.1:8302');

/** The status of a follower that has just responded. */
export const FOLLOWER_STATUS: PeerStatus = {
  incarnation: Incarnation('disk-b'),
  valid: true,
  installingSnapshot: false,
  blocking: false,
  matchIndex: LogIndex(41),
  nextIndex: LogIndex(42),
  lastContactMs: 12.4,
  inFlightEntries: 0,
  readonlyIndex: 0,
  consecutiveErrors: 0,
  impaired: false,
  keepsUp: true,
  unreachableVoters: [],
};

/** The status of a leader with a learner, during a change from one voter to two. */
export const LEADER_STATUS: NodeStatus = {
  state: 'leader',
  peer: A,
  leader: A,
  readonly: false,
  term: Term(5),
  committedIndex: LogIndex(40),
  knownAppliedIndex: LogIndex(39),
  pendingIndex: 0,
  pendingTasks: 0,
  applyingIndex: 0,
  firstIndex: LogIndex(1),
  lastIndex: LogIndex(42),
  lastTerm: Term(5),
  diskIndex: LogIndex(41),
  snapshotIndex: LogIndex(10),
  snapshotTerm: Term(2),
  diskFull: false,
  impaired: false,
  snapshotActivity: 'idle',
  configuration: {
    index: LogIndex(7),
    configuration: {
      voters: new Set([A, B]),
      outgoing: new Set([A]),
      learners: new Set([C]),
      incarnations: new Map(),
    },
    fence: 3,
    operations: [],
    formatVersion: 1,
  },
  committedConfigurationIndex: LogIndex(6),
  changeStage: 'joint',
  stableFollowers: new Map([[B, FOLLOWER_STATUS]]),
  unstableFollowers: new Map([
    [C, { ...FOLLOWER_STATUS, incarnation: undefined, lastContactMs: undefined, readonlyIndex: 4 }],
  ]),
  identity: {
    clusterId: 'c1',
    incarnation: Incarnation('disk-a'),
    lineage: Lineage('l1'),
    joined: true,
    supersededBy: undefined,
    reset: undefined,
  },
  votedFor: B,
  timers: { electionMs: undefined, voteMs: undefined, stepDownMs: 3, snapshotMs: 4 },
  timeouts: { electionMs: 5, voteMs: 6, stepDownMs: 7, snapshotMs: 8 },
  electionTimeoutMs: 1_000,
  lastLeaderContactMs: undefined,
  rejectedMessages: {},
  problems: [],
};
