import { Term, type PeerId } from '../../../../common/model/ids.ts';
import { isVoter, membersOf } from '../../core/configuration.ts';
import type { Message } from '../../core/message.ts';
import { envelope } from '../../core/outbox.ts';
import { configurationOfState, stallTimeoutMs, type RaftState } from '../../core/state.ts';
import type { Driver } from '../driver.ts';

/** A voter is unreachable after this many probes, which together take the stall timeout. */
const MISSED_PROBES_MAX = 4;

/** Every version rejects a pre-vote for this term at once, and no campaign uses it. */
const PROBE_TERM = Term(0);

/**
 * Finds the voters that a follower cannot reach. Followers exchange no messages while they have a
 * leader, so a broken link between them would otherwise show only when they must elect a new one.
 *
 * A follower that misses all other followers also probes the leader. If the leader does not respond
 * either, the fault is the follower's own, and it adds itself to the report.
 */
export class VoterProbes {
  readonly #state: RaftState;
  readonly #driver: Pick<Driver, 'submit' | 'sendNow'>;
  #missed = new Map<PeerId, number>();
  #nextProbeAt = 0;

  constructor(state: RaftState, driver: Pick<Driver, 'submit' | 'sendNow'>) {
    this.#state = state;
    this.#driver = driver;
  }

  tick(): void {
    const state = this.#state;
    if (state.now < this.#nextProbeAt) return;
    this.#nextProbeAt = state.now + stallTimeoutMs(state) / MISSED_PROBES_MAX;
    const voters = otherFollowingVoters(state);
    const missesAll = voters.length > 0 && voters.every((peer) => this.#missed.has(peer));
    if (missesAll && state.leader !== undefined) voters.push(state.leader);
    this.#missed = new Map(voters.map((peer) => [peer, (this.#missed.get(peer) ?? 0) + 1]));
    this.#report();
    this.#driver.sendNow(voters.map((peer) => probeOf(state, peer)));
  }

  /** Consumes the response to a probe, which the core must not see. False for other messages. */
  takeResponse(message: Message): boolean {
    if (message.type !== 'voteResponse' || message.requestTerm !== PROBE_TERM) return false;
    this.#missed.delete(message.from);
    this.#report();
    return true;
  }

  #report(): void {
    const { leader, options } = this.#state;
    const missed = (peer: PeerId): number => this.#missed.get(peer) ?? 0;
    const others = otherFollowingVoters(this.#state);
    const voters = others.filter((peer) => missed(peer) > MISSED_PROBES_MAX);
    // The probes of the leader start one round later.
    const missesLeader = leader !== undefined && missed(leader) >= MISSED_PROBES_MAX;
    if (missesLeader && voters.length > 0 && voters.length === others.length)
      voters.push(options.id);
    if (voters.length === 0 && this.#state.unreachableVoters.length === 0) return;
    this.#driver.submit({ type: 'setUnreachable', voters });
  }
}

function otherFollowingVoters(state: RaftState): PeerId[] {
  const { leader, options } = state;
  const configuration = configurationOfState(state);
  const isFollowing = leader !== undefined && leader !== options.id;
  if (!isFollowing || !isVoter(configuration, options.id)) return [];
  return [...membersOf(configuration)].filter(
    (peer) => peer !== options.id && peer !== leader && isVoter(configuration, peer),
  );
}

function probeOf(state: RaftState, peer: PeerId): Message {
  return {
    ...envelope(state, peer),
    type: 'voteRequest',
    term: PROBE_TERM,
    preVote: true,
    lastLog: state.log.lastId(),
    triggered: false,
  };
}
