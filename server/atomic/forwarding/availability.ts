import type { Clock, NodeApi, NodeStatus, PeerId } from '../../raft/index.ts';
import { STOPPING, notProposed, status as grpcStatus, type Failure } from '../grpc/failure.ts';

/** A member without a leader is cut off after this many election timeouts, and at least 5 s. */
const CUT_OFF_ELECTION_TIMEOUTS = 5;
const CUT_OFF_MS_MIN = 5_000;

function unavailable(cause: string): Failure {
  const message = `${cause}; connect to another member`;
  return notProposed({ status: grpcStatus.UNAVAILABLE, reason: 'EAGAIN', message });
}

const CUT_OFF = unavailable('no leader is known: this member cannot reach a quorum');
const REMOVED = unavailable('this server is not a member of the group');
const SUPERSEDED = unavailable('the group was reset to a new lineage without this member');
const CONFLICT = unavailable(
  "this member has stopped because its history conflicts with the leader's",
);
const CLOSED_STATES: Partial<Record<NodeStatus['state'], Failure>> = {
  superseded: SUPERSEDED,
  conflict: CONFLICT,
};

/**
 * Decides whether a member should hold calls or send its clients elsewhere. The owner calls
 * `update` several times per election timeout.
 */
export class Availability {
  readonly #node: Pick<NodeApi<unknown>, 'status'>;
  readonly #clock: Clock;
  #leaderSeenAt: number;
  #hasSeenLeader = false;
  #rejection: Failure | undefined;
  #candidates: readonly PeerId[] = [];
  #hasStopped = false;

  constructor(node: Pick<NodeApi<unknown>, 'status'>, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
    this.#leaderSeenAt = clock.now();
  }

  /** Returns the failure for new calls, or undefined if the member accepts them. */
  rejection(): Failure | undefined {
    // The member serves again as soon as it can, not only after the next periodic update.
    if (this.#rejection !== undefined) this.update();
    return this.#rejection;
  }

  /**
   * Returns the voters among which to search for the leader, if Raft no longer tells this member
   * who leads because it was removed or has stopped. A follower usually does not learn of its
   * removal, so a member also searches while it has no leader for long. Otherwise the list is empty.
   */
  leaderCandidates(): readonly PeerId[] {
    // The search ends as soon as there is a leader, not only after the next periodic update.
    if (this.#candidates.length > 0) this.update();
    return this.#candidates;
  }

  /** Whether the member rejects calls for a reason that an election cannot remove. */
  hasLeft(): boolean {
    const rejection = this.rejection();
    return rejection !== undefined && rejection !== CUT_OFF;
  }

  /** Whether the member has had a leader so recently that it holds calls for the next one. */
  expectsLeader(): boolean {
    this.update();
    return this.#hasSeenLeader && this.#rejection === undefined;
  }

  update(): void {
    if (this.#hasStopped) return;
    const status = this.#node.status();
    const now = this.#clock.now();
    if (status.leader !== undefined) {
      this.#leaderSeenAt = now;
      this.#hasSeenLeader = true;
    }
    const limitMs = Math.max(CUT_OFF_ELECTION_TIMEOUTS * status.electionTimeoutMs, CUT_OFF_MS_MIN);
    const isCutOff = now - this.#leaderSeenAt >= limitMs;
    const isRemoved = status.state === 'follower' && status.identity.joined && !isMember(status);
    const mayBeRemoved = this.#hasSeenLeader && isElectionSlow(status, now - this.#leaderSeenAt);
    this.#candidates = (isRemoved || mayBeRemoved) && !isCutOff ? otherVoters(status) : [];
    if (isRemoved) this.#rejection = REMOVED;
    else this.#rejection = CLOSED_STATES[status.state] ?? (isCutOff ? CUT_OFF : undefined);
  }

  /** Call this just before the node shuts down. Accepted calls then go to the other voters. */
  stop(): void {
    this.update();
    this.#hasStopped = true;
    if (this.#rejection === undefined) this.#candidates = otherVoters(this.#node.status());
    if (this.#candidates.length === 0) this.#rejection = STOPPING;
  }
}

/** Whether the node is a voter or a learner in its latest configuration. */
export function isMember({ peer, configuration: { configuration } }: NodeStatus): boolean {
  const { voters, outgoing, learners } = configuration;
  return voters.has(peer) || outgoing?.has(peer) === true || learners.has(peer);
}

function isElectionSlow({ state, electionTimeoutMs }: NodeStatus, leaderlessMs: number): boolean {
  return CLOSED_STATES[state] === undefined && leaderlessMs >= electionTimeoutMs;
}

function otherVoters({ peer, configuration: { configuration } }: NodeStatus): PeerId[] {
  return [...configuration.voters].filter((voter) => voter !== peer);
}
