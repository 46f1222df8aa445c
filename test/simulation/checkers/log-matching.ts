import type { LogEntry } from '../../../server/raft/core/entry.ts';
import { LogIndex, Term, type LogId, type PeerId } from '../../../proto/model/ids.ts';
import { entryHash } from './entry-hash.ts';
import { check } from './violation.ts';

type Known = {
  readonly entry: LogEntry;
  readonly hash: number;
  readonly previousTerm: number;
  /** Where the newest configuration stands in a log that ends here; undefined: not known. */
  readonly configurationIndex: number | undefined;
};

/**
 * Two entries with the same index and term are equal, and so is everything before them (§5.3): by
 * induction it is enough that they agree on their content and on the term of the entry before.
 */
export class LogMatching {
  readonly #known: (Known[] | undefined)[] = [];

  /** `server` puts `entry` into its log after an entry of `previousTerm`. */
  entryWritten(server: PeerId, entry: LogEntry, previousTerm: number): void {
    const { index, term } = entry.id;
    const hash = entryHash(entry);
    const variants = (this.#known[index] ??= []);
    const known = variants.find((one) => one.entry.id.term === term);
    if (known === undefined) {
      const before = { term: Term(previousTerm), index: LogIndex(index - 1) };
      const configurationIndex =
        entry.kind === 'configuration' ? index : this.configurationIndexAt(before);
      variants.push({ entry, hash, previousTerm, configurationIndex });
      return;
    }
    check(
      known.hash === hash,
      'log matching',
      () => `${server} holds another entry ${term}/${index} than the rest`,
    );
    check(
      known.previousTerm === previousTerm,
      'log matching',
      () =>
        `before ${term}/${index} ${server} has an entry of term ${previousTerm}, ` +
        `others one of term ${known.previousTerm}`,
    );
  }

  /** A log that ends at `last` was written in another history and is brought along. */
  inherit(from: LogMatching, last: LogId): void {
    let known = from.#find(last);
    for (let { index } = last; known !== undefined && index > 0; index--) {
      const variants = (this.#known[index] ??= []);
      // From here on it is the same log as one that was brought along before.
      if (variants.includes(known)) return;
      variants.push(known);
      known = from.#find({ term: Term(known.previousTerm), index: LogIndex(index - 1) });
    }
  }

  /** The terms of a log that ends at `last`, from its first entry on. */
  termsUpTo(last: LogId): readonly number[] {
    const terms: number[] = [];
    let known = this.#find(last);
    for (let { index } = last; known !== undefined && index > 0; index--) {
      terms.push(known.entry.id.term);
      known = this.#find({ term: Term(known.previousTerm), index: LogIndex(index - 1) });
    }
    return terms.reverse();
  }

  /** A log gave `entry` back when it was read: it must be what was written there. */
  entryRead(server: PeerId, entry: LogEntry): void {
    const known = this.#find(entry.id);
    check(
      known?.hash === entryHash(entry),
      'log matching',
      () => `the log of ${server} returned another entry ${entry.id.term}/${entry.id.index}`,
    );
  }

  /** The entry with this id, when any server has written it. */
  entry(id: LogId): LogEntry | undefined {
    return this.#find(id)?.entry;
  }

  /** Where the newest configuration stands in a log that ends at `last`; 0: the initial one. */
  configurationIndexAt(last: LogId): number | undefined {
    return last.index === 0 ? 0 : this.#find(last)?.configurationIndex;
  }

  #find({ term, index }: LogId): Known | undefined {
    return this.#known[index]?.find((one) => one.entry.id.term === term);
  }
}
