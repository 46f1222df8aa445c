// An extension. Raft trusts its disks (§2), but an older copy of a disk looks like a current one. A
// running process can still tell whether it has kept every entry that it has acknowledged.
import { Term, type LogIndex, type PeerId } from '../../../common/model/ids.ts';
import { votersChanged } from './configuration.ts';
import type { Configuration } from './membership.ts';
import type { SnapshotMeta } from './message.ts';
import { configurationOfState, type RaftState } from './state.ts';

/** What has happened to a node's log since its process started. */
export type LogContinuity = {
  readonly term: Term;
  readonly leader: PeerId | undefined;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  /** How often the node has dropped entries that the leader may lack, or skipped a change of the voters. */
  readonly breaks: number;
  /** The last term before `term` in which the voters changed, or 0. */
  readonly votersChangedIn: Term;
  /** Undefined at a follower. */
  readonly election: ElectionQuorum | undefined;
};

type ElectionQuorum = {
  /** The configuration in which the leader was elected. */
  readonly configuration: Configuration;
  /** The followers whose logs equal the leader's up to the first entry of its term. */
  readonly matched: readonly PeerId[];
};

/** Implements `Node.logContinuity`. */
export function logContinuity(state: RaftState): LogContinuity {
  const { role, leader, commitIndex, log, logBreaks, voterChangeTerms } = state;
  const { term } = state.hardState;
  return {
    term,
    leader,
    lastIndex: log.lastIndex(),
    commitIndex,
    breaks: logBreaks,
    votersChangedIn: voterChangeTerms.findLast((each) => each < term) ?? Term(0),
    election:
      role.type === 'leader'
        ? {
            configuration: role.electedIn,
            matched: [...role.progress.values()]
              .filter(({ matchIndex }) => matchIndex >= role.startIndex)
              .map(({ peer }) => peer),
          }
        : undefined,
  };
}

/** Call it before a configuration entry of `term` becomes active. */
export function recordVoters(state: RaftState, next: Configuration, term: Term): void {
  if (hasSameVoters(configurationOfState(state), next)) return;
  const terms = new Set([...state.voterChangeTerms, term]);
  state.voterChangeTerms = [...terms].sort((a, b) => a - b).slice(-2);
}

/** Call it before a snapshot replaces the log. */
export function recordLogReset(state: RaftState, meta: SnapshotMeta): void {
  const { elections = [], configuration } = meta.configuration;
  const last = state.log.lastId();
  const isIncluded =
    last.index <= meta.lastIncluded.index &&
    elections.findLast(({ index }) => index <= last.index)?.term === last.term;
  if (!isIncluded || !hasSameVoters(configurationOfState(state), configuration)) state.logBreaks++;
}

function hasSameVoters(first: Configuration, second: Configuration): boolean {
  return (
    votersChanged(first.voters, second.voters) === 0 &&
    votersChanged(first.outgoing ?? first.voters, second.outgoing ?? second.voters) === 0
  );
}
