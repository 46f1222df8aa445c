import type { PeerId, Term } from '../../../common/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import type { ElectionSafety } from './election-safety.ts';
import { check } from './violation.ts';

const RULE = 'lineage isolation';

/**
 * Checks that nodes follow leaders, accept entries and snapshots, and vote for candidates only
 * within their own lineage.
 */
export class LineageIsolation {
  readonly #elections: ElectionSafety;
  readonly #candidates = new Set<string>();

  constructor(elections: ElectionSafety) {
    this.#elections = elections;
  }

  /** Checks that `leader`, which `follower` now follows, leads `term` in this lineage. */
  follows(follower: PeerId, leader: PeerId, term: Term): void {
    check(
      this.#elections.leaderOf(term) === leader,
      RULE,
      () => `${follower} follows ${leader}, which does not lead term ${term} of its lineage`,
    );
  }

  /** Checks a message sent in this lineage. */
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
      () => `${voter} votes in term ${term} for ${candidate}, a candidate of another lineage`,
    );
  }

  #checkLeader({ from, to, term }: Message, what: string): void {
    check(
      this.#elections.leaderOf(term) === to,
      RULE,
      () => `${from} accepts ${what} from ${to}, which does not lead term ${term} of its lineage`,
    );
  }
}

function campaign(candidate: PeerId, term: Term): string {
  return `${candidate} ${term}`;
}
