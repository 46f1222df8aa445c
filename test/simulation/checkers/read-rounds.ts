import type { PeerId } from '../../../proto/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import type { RaftState } from '../../../server/raft/core/state.ts';
import { check } from './violation.ts';

/**
 * A leader takes a round of heartbeats for answered only by whoever has answered that round (dissertation
 * §6.4): an older answer says nothing about who leads now.
 */
export class ReadRounds {
  /** The last round that was answered, by follower, leader and term. */
  readonly #answered = new Map<string, number>();

  messageSent(message: Message): void {
    if (message.type !== 'heartbeatResponse') return;
    const { from, to, term, round } = message;
    const key = keyOf(from, to, term);
    this.#answered.set(key, Math.max(round, this.#answered.get(key) ?? 0));
  }

  /** A leader answers a read because of what its followers said. */
  readAnswered({ options, role: leader, hardState: { term } }: RaftState): void {
    if (leader.type !== 'leader') return;
    for (const { peer, ackedRound } of leader.progress.values()) {
      const answered = this.#answered.get(keyOf(peer, options.id, term)) ?? 0;
      check(
        ackedRound <= answered,
        'read rounds',
        () => `${options.id} counts ${peer} for round ${ackedRound}, which answered ${answered}`,
      );
    }
  }
}

function keyOf(follower: PeerId, leader: PeerId, term: number): string {
  return `${follower} ${leader} ${term}`;
}
