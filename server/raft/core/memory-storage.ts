import type { Effect } from './effect.ts';
import { entryBytes, type LogEntry } from './entry.ts';
import type { Event, HardState } from './event.ts';
import { LogIndex, next, Term, type LogId } from '../../../common/model/ids.ts';
import type { SnapshotMeta } from './message.ts';
import type { Recovered, RecoveredLog, TermRun } from './recovered.ts';

type Write = Extract<Effect, { readonly type: 'persist' | 'install' }>;
type Fetch = Extract<Effect, { readonly type: 'fetch' }>;

/** The initial content of a MemoryStorage. */
export type MemoryContent = {
  /** Consecutive entries that start no later than right after the snapshot. */
  readonly entries?: readonly LogEntry[];
  readonly snapshot?: SnapshotMeta;
  readonly hardState?: HardState;
};

/**
 * In-memory persistent state (Raft paper, figure 2) for programs that drive the core directly.
 * Performs `persist`, `install` and `fetch` effects and returns the event to pass to `step`. It
 * does not implement `compact`.
 */
export class MemoryStorage {
  entries: LogEntry[];
  snapshot: SnapshotMeta | undefined;
  hardState: HardState;

  constructor(content: MemoryContent = {}) {
    this.entries = [...(content.entries ?? [])];
    this.snapshot = content.snapshot;
    this.hardState = content.hardState ?? {
      term: this.#lastLog().term,
      votedFor: undefined,
      votedIncarnation: undefined,
    };
  }

  /** Makes a write durable. The caller may then send its `thenSend` messages. */
  write(effect: Write): Extract<Event, { readonly type: 'persisted' }> {
    this.hardState = effect.hardState ?? this.hardState;
    if (effect.type === 'install') {
      const { index } = effect.meta.lastIncluded;
      this.snapshot = effect.meta;
      this.entries = effect.resetLog ? [] : this.entries.filter(({ id }) => id.index > index);
    } else {
      const { truncateFrom, entries } = effect.write;
      if (truncateFrom !== undefined) {
        this.entries = this.entries.filter(({ id }) => id.index < truncateFrom);
      }
      this.entries.push(...entries);
    }
    return { type: 'persisted', lastLog: this.#lastLog(), hardState: this.hardState };
  }

  /** Returns the requested entries up to the byte limit, but at least one. */
  read({ peer, from, to, bytesMax }: Fetch): Extract<Event, { readonly type: 'fetched' }> {
    let bytes = 0;
    const entries = this.entries.filter((entry) => {
      if (entry.id.index < from || entry.id.index > to || bytes >= bytesMax) return false;
      bytes += entryBytes(entry);
      return true;
    });
    return { type: 'fetched', peer, entries };
  }

  /** Returns the state that a node recovers when it starts from this storage. */
  recovered(): Pick<Recovered, 'hardState' | 'log' | 'snapshot'> {
    return { hardState: this.hardState, log: this.#recoveredLog(), snapshot: this.snapshot };
  }

  #recoveredLog(): RecoveredLog {
    const firstIndex = this.entries[0]?.id.index ?? next(this.#lastLog().index);
    const termRuns: TermRun[] = [];
    for (const { id } of this.entries) {
      if (termRuns.at(-1)?.term !== id.term) termRuns.push({ first: id.index, term: id.term });
    }
    const configurations = this.entries.flatMap((entry) =>
      entry.kind === 'configuration' ? [{ ...entry.configuration, index: entry.id.index }] : [],
    );
    return { firstIndex, lastIndex: this.#lastLog().index, termRuns, configurations };
  }

  #lastLog(): LogId {
    return this.entries.at(-1)?.id ?? this.snapshot?.lastIncluded ?? BEFORE_ALL;
  }
}

const BEFORE_ALL: LogId = { index: LogIndex(0), term: Term(0) };
