import type { LogEntry } from '../../../server/raft/core/entry.ts';
import {
  LogIndex,
  type Incarnation,
  type LogId,
  type PeerId,
  type Term,
} from '../../../common/model/ids.ts';
import type { RaftLog } from '../../../server/raft/core/log.ts';
import type { Configuration } from '../../../server/raft/core/membership.ts';
import type { DurableState } from './durable-state.ts';
import { entryHash } from './entry-hash.ts';
import type { LogMatching } from './log-matching.ts';
import { check } from './violation.ts';

/** Returns the durable state of a server's disk. Defaults to the current incarnation. */
export type DiskLookup = (peer: PeerId, incarnation?: Incarnation) => DurableState | undefined;

export type Committed = { readonly entry: LogEntry; readonly hash: number };

/** The core state of a node that commits an entry or becomes leader. */
export type Committer = {
  readonly peer: PeerId;
  readonly isLeader: boolean;
  readonly term: Term;
  readonly configuration: Configuration;
  readonly log: Pick<RaftLog, 'termAt' | 'firstIndex'>;
};

/**
 * The group's single sequence of committed entries. Checks that an entry is durable on a quorum
 * when its leader commits it (§5.4), that all nodes commit the same entry at each index, and that
 * every later leader has it (leader completeness, §5.4.3).
 */
export class CommittedLog {
  readonly #entries: Committed[] = [];
  /** The term of the leader that committed each entry. */
  readonly #terms: Term[] = [];
  readonly #written: LogMatching;
  readonly #diskOf: DiskLookup;
  /** Called once for each entry, in order. */
  readonly #onCommitted: (entry: LogEntry) => void;

  constructor(options: {
    readonly written: LogMatching;
    readonly diskOf: DiskLookup;
    readonly onCommitted: (entry: LogEntry) => void;
  }) {
    this.#written = options.written;
    this.#diskOf = options.diskOf;
    this.#onCommitted = options.onCommitted;
  }

  /** Returns the highest index committed on any node. */
  lastIndex(): number {
    return this.#entries.length;
  }

  at(index: number): Committed | undefined {
    return this.#entries[index - 1];
  }

  /** Returns the index of the last committed data entry at or below `index`, or 0. */
  lastDataIndexUpTo(index: number): number {
    let at = index;
    while (at > 0 && this.at(at)?.entry.kind !== 'data') at--;
    return at;
  }

  /** Records that a node has learned that all entries up to `index` are committed. */
  committed(by: Committer, index: number): void {
    if (index > this.lastIndex()) this.#extend(by, index);
    const term = by.log.termAt(LogIndex(index));
    const expected = this.at(index)?.entry.id.term;
    check(
      term === undefined || term === expected,
      'state machine safety',
      () => `${by.peer} commits ${String(term)}/${index}, others ${String(expected)}/${index}`,
    );
  }

  /** Copies the committed entries up to `index` from the parent lineage's log. */
  inherit(from: CommittedLog, index: number): void {
    for (let at = this.lastIndex() + 1; at <= index; at++) {
      const committed = from.at(at);
      const term = from.#terms[at - 1];
      if (committed === undefined || term === undefined) return;
      this.#entries.push(committed);
      this.#terms.push(term);
      this.#onCommitted(committed.entry);
    }
  }

  /** Checks that a new leader's log contains every committed entry. */
  leaderElected(leader: Committer): void {
    // Check only commits of earlier terms: a paused candidate may learn late that it won.
    const last = this.#terms.findLastIndex((term) => term < leader.term) + 1;
    if (last === 0) return;
    const expected = this.at(last)?.entry.id.term;
    const found = leader.log.termAt(LogIndex(last));
    check(
      found === expected || (found === undefined && leader.log.firstIndex() > last),
      'leader completeness',
      () => `${leader.peer} leads with term ${String(found)} at ${last}, not ${String(expected)}`,
    );
  }

  #extend(by: Committer, to: number): void {
    check(by.isLeader, 'commit', () => `${by.peer} commits up to ${to} before any leader did`);
    for (let index = this.lastIndex() + 1; index <= to; index++) {
      const entry = this.#entryOf(by, LogIndex(index));
      this.#entries.push({ entry, hash: entryHash(entry) });
      this.#terms.push(by.term);
      this.#onCommitted(entry);
    }
    const last = this.at(to)?.entry.id;
    if (last === undefined) return;
    check(
      last.term === by.term,
      'commit',
      () =>
        `${by.peer} leads term ${by.term} and commits ${last.term}/${last.index} by counting replicas`,
    );
    const { voters, outgoing } = by.configuration;
    this.#checkQuorum(by, voters, last);
    if (outgoing !== undefined) this.#checkQuorum(by, outgoing, last);
  }

  #entryOf(by: Committer, index: LogIndex): LogEntry {
    const term = by.log.termAt(index);
    const entry = term === undefined ? undefined : this.#written.entry({ term, index });
    check(
      entry !== undefined,
      'commit',
      () => `${by.peer} commits ${index} and has no entry there`,
    );
    return entry;
  }

  /** Counts a voter only if the disk incarnation bound to it in the configuration has the entry. */
  #checkQuorum(by: Committer, voters: ReadonlySet<PeerId>, id: LogId): void {
    const { peer: leader, configuration } = by;
    const holders = [...voters].filter((voter) => {
      const disk = this.#diskOf(voter, configuration.incarnations.get(voter));
      return disk?.holdsDurably(id) === true;
    });
    check(
      holders.length > voters.size / 2,
      'commit',
      () =>
        `${leader} commits ${id.term}/${id.index}, durable on ${holders.length} of ` +
        `${voters.size} voters (${holders.join(' ')})`,
    );
  }
}
