import type { ProblemKind } from '../../../common/model/problem.ts';
import type { Logger, NodeApi, NodeStatus, PeerId, Problems } from '../../raft/index.ts';
import {
  CUT_OFF_REMEDY,
  STOPPING,
  notProposed,
  type Failure,
} from '../../../common/counters/failure.ts';
import { LeaderProbe, type Ping } from './leader-probe.ts';

/** Time is counted in calls of `tick`, so a pause of this process does not make the leader seem absent. */
export const TICK_INTERVAL_MS = 250;
/** A member is cut off after this many election timeouts without the leader, and at least 5 s. */
const CUT_OFF_ELECTION_TIMEOUTS = 5;
const CUT_OFF_MS_MIN = 5_000;
/** A member does not become ready while it has more entries than this to apply. */
const LAG_ENTRIES_MAX = 10_000;

const NOT_READY_PROBLEMS: readonly ProblemKind[] = [
  'HistoryConflict',
  'LogRegressed',
  'SyncStalled',
];

const NO_QUORUM = 'no leader is known: too many voters are down, stalled or unreachable';
const REMOVED = 'this server is not a member of the group';
const PREPARED = 'a reset of the peers is prepared on this member';
const CLOSED_STATES: Partial<Record<NodeStatus['state'], string>> = {
  superseded: 'superseded: the group was reset to a new lineage without this member',
  closed: 'closed: a reset of the peers is being rolled back',
  conflict: "this member has stopped because its history conflicts with the leader's",
  error: 'the node stopped after a failure',
};

type AvailabilityDependencies = {
  readonly node: Pick<NodeApi<unknown>, 'group' | 'status'>;
  readonly ping: Ping;
  /** See `SequenceSync.notReadyReason`. */
  readonly sequences?: { notReadyReason(): string | undefined };
  /** Receives LeaderUnreachable. */
  readonly problems: Pick<Problems, 'raise' | 'resolve'>;
  readonly logger: Logger;
};

/**
 * Decides whether a member is ready, whether it rejects calls and dismisses its clients, and where it
 * reads. A member that rejects calls is never ready. One that is not ready and accepts calls holds or
 * forwards them. See docs/design/service.md#forwarding.
 */
export class Availability {
  readonly #deps: AvailabilityDependencies;
  readonly #probe: LeaderProbe;
  #leaderlessMs = 0;
  #hasSeenLeader = false;
  /** The member has become ready since it started or last rejected calls. */
  #isEstablished = false;
  #notReadyReason: string | undefined;
  #rejection: Failure | undefined;
  #candidates: readonly PeerId[] = [];
  #isBehind = false;
  #isCutOff = false;
  #hasStopped = false;

  constructor(deps: AvailabilityDependencies) {
    this.#deps = deps;
    this.#probe = new LeaderProbe(deps.ping);
  }

  /** Returns why the member should get no traffic, or undefined if it is ready. */
  notReadyReason(): string | undefined {
    this.#decide();
    return this.#notReadyReason;
  }

  /** Returns the failure for new calls, or undefined if the member accepts them. */
  rejection(): Failure | undefined {
    // The member serves again as soon as it can, not only after the next tick.
    if (this.#rejection !== undefined) this.#decide();
    return this.#rejection;
  }

  /**
   * Returns the voters among which to search for the leader, if Raft no longer tells this member
   * who leads because it was removed or has stopped. A follower usually does not learn of its
   * removal, so a member also searches while it has no leader for long. Otherwise the list is empty.
   */
  leaderCandidates(): readonly PeerId[] {
    // The search ends as soon as there is a leader, not only after the next tick.
    if (this.#candidates.length > 0) this.#decide();
    return this.#candidates;
  }

  /** Whether a local read would wait for this member's log or state machine. */
  isBehind(): boolean {
    return this.#isBehind;
  }

  /** Call it every `TICK_INTERVAL_MS`. */
  tick(): void {
    if (this.#hasStopped) return;
    this.#leaderlessMs += TICK_INTERVAL_MS;
    this.#probe.tick(this.#deps.node.status().leader, TICK_INTERVAL_MS);
    this.#decide();
  }

  /** Call this just before the node shuts down. Accepted calls then go to the other voters. */
  stop(): void {
    this.#decide();
    this.#hasStopped = true;
    this.#notReadyReason = STOPPING.message;
    if (this.#rejection === undefined) this.#candidates = otherVoters(this.#deps.node.status());
    if (this.#candidates.length === 0) this.#rejection = STOPPING;
  }

  #decide(): void {
    if (this.#hasStopped) return;
    const status = this.#deps.node.status();
    if (status.leader !== undefined) {
      this.#leaderlessMs = 0;
      this.#hasSeenLeader = true;
    }
    const departure = departureOf(status);
    const cutOff = this.#cutOffCause(status);
    const cause = departure ?? cutOff;
    const isSearching =
      departure === undefined ? this.#mayBeRemoved(status) : departure === REMOVED;
    this.#candidates = isSearching && cutOff === undefined ? otherVoters(status) : [];
    this.#rejection = cause === undefined ? undefined : unavailable(cause);
    this.#isBehind = isImpaired(status) || status.knownAppliedIndex < this.#probe.dueIndex;
    this.#decideReadiness(status, cause);
    this.#report(departure === undefined && status.identity.joined ? cutOff : undefined);
  }

  /** Elections and lag do not end readiness, or load balancers would lose all backends at once. */
  #decideReadiness(status: NodeStatus, rejectionCause: string | undefined): void {
    if (rejectionCause !== undefined) {
      this.#isEstablished = false;
      this.#probe.forget();
    }
    const waiting = this.#isEstablished
      ? undefined
      : (this.#startingReason(status, rejectionCause) ?? this.#deps.sequences?.notReadyReason());
    this.#isEstablished = waiting === undefined;
    this.#notReadyReason = problemOf(status) ?? waiting;
  }

  #startingReason(status: NodeStatus, rejectionCause: string | undefined): string | undefined {
    const { leaderIndex } = this.#probe;
    if (status.state === 'follower' && !status.identity.joined) {
      return 'waiting to be added to the group';
    }
    if (rejectionCause !== undefined || status.leader === status.peer) return rejectionCause;
    if (status.leader === undefined) return 'no leader is known';
    if (leaderIndex === undefined) return 'waiting for a response from the leader';
    const lag = Math.max(status.committedIndex, leaderIndex) - status.knownAppliedIndex;
    return lag > LAG_ENTRIES_MAX ? `catching up: ${lag} entries to apply` : undefined;
  }

  #cutOffCause(status: NodeStatus): string | undefined {
    const limitMs = cutOffMs(status);
    if (this.#leaderlessMs >= limitMs) return NO_QUORUM;
    if (this.#probe.silentMs < limitMs || status.leader === status.peer) return undefined;
    const { failure = 'the leader does not respond' } = this.#probe;
    return `this member cannot forward calls (${failure})`;
  }

  #mayBeRemoved({ electionTimeoutMs }: NodeStatus): boolean {
    return this.#hasSeenLeader && this.#leaderlessMs >= electionTimeoutMs;
  }

  #report(cutOffCause: string | undefined): void {
    const { node, problems, logger } = this.#deps;
    const wasCutOff = this.#isCutOff;
    this.#isCutOff = cutOffCause !== undefined;
    if (cutOffCause === undefined) {
      if (wasCutOff) problems.resolve('LeaderUnreachable');
      return;
    }
    const message =
      `${cutOffCause}, so it is not ready and sends its clients elsewhere; check the members ` +
      'and their disks, and then the network in both directions, the certificates and the shared secret';
    problems.raise('LeaderUnreachable', message);
    if (!wasCutOff) logger.warn(message, { group: node.group });
  }
}

/** Returns for how long a member may be without the leader before it sends its clients elsewhere. */
export function cutOffMs({ electionTimeoutMs }: NodeStatus): number {
  return Math.max(CUT_OFF_ELECTION_TIMEOUTS * electionTimeoutMs, CUT_OFF_MS_MIN);
}

function unavailable(cause: string): Failure {
  const message = cause + CUT_OFF_REMEDY;
  return notProposed({ code: 'unavailable', reason: 'EAGAIN', cause: 'cutOff', message });
}

/** Returns why the node has left the group, which no election or network repair changes. */
function departureOf(status: NodeStatus): string | undefined {
  const isRemoved = status.state === 'follower' && status.identity.joined && !isMember(status);
  if (status.identity.reset?.phase === 'prepared') return PREPARED;
  return isRemoved ? REMOVED : CLOSED_STATES[status.state];
}

/** Whether the node is a voter or a learner in its latest configuration. */
function isMember({ peer, configuration: { configuration } }: NodeStatus): boolean {
  const { voters, outgoing, learners } = configuration;
  return voters.has(peer) || outgoing?.has(peer) === true || learners.has(peer);
}

function isImpaired({ impaired, diskFull, snapshotActivity }: NodeStatus): boolean {
  const isInstalling = snapshotActivity === 'downloading' || snapshotActivity === 'loading';
  return impaired || diskFull || isInstalling;
}

function problemOf({ problems }: NodeStatus): string | undefined {
  const problem = problems.find(
    ({ kind, peer, active }) => active && peer === '' && NOT_READY_PROBLEMS.includes(kind),
  );
  return problem && `${problem.kind}: ${problem.message}`;
}

function otherVoters({ peer, configuration: { configuration } }: NodeStatus): PeerId[] {
  return [...configuration.voters].filter((voter) => voter !== peer);
}
