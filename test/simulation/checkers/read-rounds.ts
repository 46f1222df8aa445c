import type { PeerId } from '../../../common/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import type { RaftState } from '../../../server/raft/core/state.ts';
import { check } from './violation.ts';

/**
 * Checks that a leader counts a follower for a heartbeat round only if the follower acknowledged
 * that round (dissertation §6.4). An older response does not confirm current leadership.
 */
export class ReadRounds {
  /** The last acknowledged round, by follower, leader and term. */
  readonly #acknowledged = new Map<string, number>();

  messageSent(message: Message): void {
    if (message.type !== 'heartbeatResponse') return;
    const { from, to, term, round } = message;
    const key = keyOf(from, to, term);
    this.#acknowledged.set(key, Math.max(round, this.#acknowledged.get(key) ?? 0));
  }

  /** Checks the acknowledgements that a leader relies on when it serves a read. */
  readServed({ options, role: leader, hardState: { term } }: RaftState): void {
    if (leader.type !== 'leader') return;
    for (const { peer, ackedRound } of leader.progress.values()) {
      const acknowledged = this.#acknowledged.get(keyOf(peer, options.id, term)) ?? 0;
      check(
        ackedRound <= acknowledged,
        'read rounds',
        () =>
          `${options.id} counts ${peer} for round ${ackedRound}, but it acknowledged only ${acknowledged}`,
      );
    }
  }
}

function keyOf(follower: PeerId, leader: PeerId, term: number): string {
  return `${follower} ${leader} ${term}`;
}
