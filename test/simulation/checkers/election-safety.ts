import type { PeerId, Term } from '../../../common/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import { check } from './violation.ts';

/** Checks that at most one leader is elected in each term (§5.2), across restarts. */
export class ElectionSafety {
  readonly #leaders = new Map<Term, PeerId>();
  #changes = 0;
  #latestTerm = 0;

  /** Treats a message that only leaders send as a claim to lead its term. */
  messageSent(message: Message): void {
    switch (message.type) {
      case 'appendRequest':
      case 'heartbeatRequest':
      case 'installSnapshotRequest':
      case 'timeoutNow':
      case 'readIndexResponse':
        this.leads(message.from, message.term);
        break;
      case 'voteRequest':
      case 'voteResponse':
      case 'appendResponse':
      case 'heartbeatResponse':
      case 'installSnapshotResponse':
      case 'readIndexRequest':
        break;
    }
  }

  /** Records that `peer` acts as the leader of `term`. */
  leads(peer: PeerId, term: Term): void {
    const leader = this.#leaders.get(term);
    if (leader === peer) return;
    check(
      leader === undefined,
      'election safety',
      () => `${peer} leads term ${term}, and so does ${String(leader)}`,
    );
    this.#leaders.set(term, peer);
    if (term > this.#latestTerm) {
      if (this.#latestTerm > 0) this.#changes++;
      this.#latestTerm = term;
    }
  }

  /** Returns how many later terms had a leader after the first one. */
  changes(): number {
    return this.#changes;
  }

  leaderOf(term: Term): PeerId | undefined {
    return this.#leaders.get(term);
  }
}
