import type { LogEntry, LogWrite } from '../../../server/raft/core/entry.ts';
import type { HardState } from '../../../server/raft/core/event.ts';
import { LogIndex, Term, type LogId } from '../../../common/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import type { RecoveredLog } from '../../../server/raft/core/recovered.ts';
import { check } from './violation.ts';

const RULE = 'durability';

const LOG_START: LogId = { term: Term(0), index: LogIndex(0) };

/** One log position. `entry` is undefined if the position was recovered after a restart. */
type Slot = { readonly term: Term; readonly entry: LogEntry | undefined };

/**
 * Tracks what the storage of one disk has reported as durable. Checks that messages never
 * acknowledge more than this, and that recovery after a crash never returns less.
 */
export class DurableState {
  readonly #name: string;
  /** Entries passed to the log and not truncated since, by index. */
  readonly #slots: (Slot | undefined)[] = [];
  #lastIndex = 0;
  #durableIndex = 0;
  /** The last entry included in the latest durable snapshot. */
  #snapshot: LogId = LOG_START;
  #hardState: HardState | undefined;
  readonly #votes = new Map<Term, string>();

  constructor(name: string) {
    this.#name = name;
  }

  /** Returns a copy, so that the disk can move to a new lineage and later roll back. */
  copy(): DurableState {
    const copy = new DurableState(this.#name);
    copy.#slots.push(...this.#slots);
    copy.#lastIndex = this.#lastIndex;
    copy.#durableIndex = this.#durableIndex;
    copy.#snapshot = this.#snapshot;
    copy.#hardState = this.#hardState;
    for (const [term, candidate] of this.#votes) copy.#votes.set(term, candidate);
    return copy;
  }

  /** Returns the durable term. */
  term(): number {
    return this.#hardState?.term ?? 0;
  }

  /** Returns the ID of the last log entry, durable or not. */
  lastLog(): LogId {
    const term = this.#slots[this.#lastIndex]?.term;
    if (term === undefined || this.#lastIndex <= this.#snapshot.index) return this.#snapshot;
    return { term, index: LogIndex(this.#lastIndex) };
  }

  /** Returns the last index that survives a crash, in the log or in a snapshot. */
  durableIndex(): number {
    return Math.max(this.#durableIndex, this.#snapshot.index);
  }

  /** Returns whether the entry `id` survives a crash of this disk. */
  holdsDurably(id: LogId): boolean {
    if (id.index <= this.#snapshot.index) return true;
    return id.index <= this.#durableIndex && this.#slots[id.index]?.term === id.term;
  }

  /** Records the start of a write. Entries that it truncates are no longer guaranteed. */
  writeStarted(write: LogWrite): void {
    if (write.truncateFrom !== undefined) this.#cutFrom(write.truncateFrom);
    for (const entry of write.entries) {
      this.#slots[entry.id.index] = { term: entry.id.term, entry };
      this.#lastIndex = entry.id.index;
    }
  }

  /** Records that a write has completed. Entries overwritten in the meantime do not count. */
  writeDurable(write: LogWrite): void {
    for (const entry of write.entries) {
      if (this.#slots[entry.id.index]?.entry !== entry) break;
      this.#durableIndex = Math.max(this.#durableIndex, entry.id.index);
    }
  }

  /** Records that the log was emptied and continues at `next`. */
  logReset(next: LogIndex): void {
    this.#cutFrom(0);
    this.#lastIndex = next - 1;
    this.#durableIndex = 0;
  }

  snapshotDurable(lastIncluded: LogId): void {
    if (lastIncluded.index > this.#snapshot.index) this.#snapshot = lastIncluded;
  }

  /**
   * Records a durable term and vote, and checks that the vote never changes within a term (§5.2).
   */
  hardStateDurable(hardState: HardState): void {
    const { term, votedFor } = hardState;
    const previous = this.#hardState;
    check(
      previous === undefined || term >= previous.term,
      RULE,
      () => `${this.#name} went back from term ${String(previous?.term)} to ${term}`,
    );
    this.#hardState = hardState;
    if (votedFor === undefined) return;
    const voted = this.#votes.get(term);
    check(
      voted === undefined || voted === votedFor,
      'one vote per term',
      () => `${this.#name} voted for ${String(voted)} and ${votedFor} in term ${term}`,
    );
    this.#votes.set(term, votedFor);
  }

  /** Checks that the vote or entries that an outgoing message relies on are durable (figure 2). */
  messageSent(message: Message): void {
    if (message.type === 'voteResponse') {
      if (message.preVote || !message.granted) return;
      this.#checkVote(message.requestTerm, message.to, 'grants a vote');
    } else if (message.type === 'voteRequest') {
      if (!message.preVote) this.#checkVote(message.term, message.from, 'requests votes');
    } else if (message.type === 'appendResponse') {
      if (message.outcome.accepted) this.#checkHolds(message.outcome.matchIndex);
    } else if (message.type === 'installSnapshotResponse') {
      if (message.accepted) this.#checkHolds(message.matchIndex);
    }
  }

  /**
   * Checks that a restarted server recovered all durable state. Anything else that it recovered
   * also counts as durable from now on.
   */
  recovered(found: {
    readonly log: RecoveredLog;
    readonly snapshot: LogId | undefined;
    readonly hardState: HardState;
  }): void {
    const snapshot = found.snapshot ?? LOG_START;
    check(
      snapshot.index >= this.#snapshot.index,
      RULE,
      () => `${this.#name} lost its snapshot at ${this.#snapshot.index}`,
    );
    this.#snapshot = snapshot;
    this.#checkRecoveredLog(found.log);
    this.#adopt(found.log);
    this.#checkRecoveredVote(found.hardState);
    this.hardStateDurable(found.hardState);
  }

  #cutFrom(index: number): void {
    for (let i = index; i <= this.#lastIndex; i++) this.#slots[i] = undefined;
    this.#lastIndex = Math.min(this.#lastIndex, index - 1);
    this.#durableIndex = Math.min(this.#durableIndex, index - 1);
  }

  #checkVote(term: Term, candidate: string, what: string): void {
    check(
      this.#votes.get(term) === candidate,
      'persist before send',
      () => `${this.#name} ${what} in term ${term} before its vote for ${candidate} is durable`,
    );
  }

  #checkHolds(matchIndex: LogIndex): void {
    check(
      this.durableIndex() >= matchIndex,
      'persist before send',
      () =>
        `${this.#name} acknowledges up to ${matchIndex}, but only ${this.durableIndex()} is durable`,
    );
  }

  #checkRecoveredLog(log: RecoveredLog): void {
    const from = Math.max(log.firstIndex, this.#snapshot.index + 1);
    check(
      log.firstIndex <= this.#snapshot.index + 1 || log.lastIndex < log.firstIndex,
      RULE,
      () =>
        `${this.#name} has a gap between snapshot ${this.#snapshot.index} and ${log.firstIndex}`,
    );
    for (let index = from; index <= this.#durableIndex; index++) {
      const promised = this.#slots[index]?.term;
      const found = termInRuns(log, index);
      check(
        found === promised,
        RULE,
        () =>
          `${this.#name} persisted entry ${String(promised)}/${index} but recovered ` +
          (found === undefined ? 'no entry' : `term ${found}`),
      );
    }
  }

  #adopt(log: RecoveredLog): void {
    this.#cutFrom(Math.min(log.firstIndex, this.#lastIndex + 1));
    for (let index: number = log.firstIndex; index <= log.lastIndex; index++) {
      const term = termInRuns(log, index);
      if (term !== undefined) this.#slots[index] = { term, entry: undefined };
    }
    this.#lastIndex = log.lastIndex;
    this.#durableIndex = log.lastIndex;
  }

  #checkRecoveredVote(found: HardState): void {
    const promised = this.#hardState;
    if (promised === undefined || found.term > promised.term) return;
    // A crash can interrupt the save of the term's first vote after the file was replaced.
    check(
      found.term === promised.term && found.votedFor === (promised.votedFor ?? found.votedFor),
      'one vote per term',
      () =>
        `${this.#name} persisted term ${promised.term} and vote ` +
        `${promised.votedFor ?? 'none'} but recovered term ${found.term} and vote ` +
        (found.votedFor ?? 'none'),
    );
  }
}

function termInRuns(log: RecoveredLog, index: number): Term | undefined {
  if (index < log.firstIndex || index > log.lastIndex) return undefined;
  return log.termRuns.findLast((run) => run.first <= index)?.term;
}
