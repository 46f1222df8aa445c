import type { PeerId, Term } from '../../../proto/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import type { ElectionSafety } from './election-safety.ts';
import { check } from './violation.ts';

const RULE = 'own history';

/**
 * Within a history only its own leaders are followed, and have their entries and snapshots taken; only
 * its own candidates get votes.
 */
export class OwnHistory {
  readonly #elections: ElectionSafety;
  readonly #candidates = new Set<string>();

  constructor(elections: ElectionSafety) {
    this.#elections = elections;
  }

  /** `follower` takes `leader` for the leader of `term`. */
  follows(follower: PeerId, leader: PeerId, term: Term): void {
    check(
      this.#elections.leaderOf(term) === leader,
      RULE,
      () => `${follower} follows ${leader}, who does not lead term ${term} of its history`,
    );
  }

  /** A message leaves in this history. */
  messageSent(message: Message): void {
    switch (message.type) {
      case 'voteRequest':
        this.#candidates.add(campaign(message.from, message.term));
        break;
      case 'voteResponse':
        if (message.granted) this.#checkCandidate(message.from, message.to, message.requestTerm);
        break;
      case 'appendResponse':
        if (message.outcome.accepted) this.#checkLeader(message, 'entries');
        break;
      case 'installSnapshotResponse':
        if (message.accepted) this.#checkLeader(message, 'a snapshot');
        break;
      default:
    }
  }

  #checkCandidate(voter: PeerId, candidate: PeerId, term: Term): void {
    check(
      this.#candidates.has(campaign(candidate, term)),
      RULE,
      () => `${voter} votes for ${candidate} in term ${term}, who campaigns in another history`,
    );
  }

  #checkLeader({ from, to, term }: Message, what: string): void {
    check(
      this.#elections.leaderOf(term) === to,
      RULE,
      () => `${from} takes ${what} from ${to}, who does not lead term ${term} of its history`,
    );
  }
}

function campaign(candidate: PeerId, term: Term): string {
  return `${candidate} ${term}`;
}
