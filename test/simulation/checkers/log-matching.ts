import { entryBytes, type LogEntry } from '../../../server/raft/core/entry.ts';
import { LogIndex, Term, type LogId, type PeerId } from '../../../common/model/ids.ts';
import { entryHash } from './entry-hash.ts';
import { check } from './violation.ts';

type Known = {
  readonly entry: LogEntry;
  readonly hash: number;
  readonly previousTerm: number;
  /** Index of the latest configuration in a log that ends with this entry, if known. */
  readonly configurationIndex: number | undefined;
};

/**
 * Checks that entries with the same index and term are equal and follow equal prefixes (§5.3). By
 * induction it is enough to compare their content and the term of the previous entry.
 */
export class LogMatching {
  readonly #known: (Known[] | undefined)[] = [];

  /** Records that `server` appends `entry` after an entry of `previousTerm`. */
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
      () => `${server} has different content at ${term}/${index} than other servers`,
    );
    check(
      known.previousTerm === previousTerm,
      'log matching',
      () =>
        `before ${term}/${index} ${server} has an entry of term ${previousTerm}, ` +
        `others one of term ${known.previousTerm}`,
    );
  }

  /** Copies the log that ends at `last` from the parent lineage. */
  inherit(from: LogMatching, last: LogId): void {
    let known = from.#find(last);
    for (let { index } = last; known !== undefined && index > 0; index--) {
      const variants = (this.#known[index] ??= []);
      // The remaining prefix is shared with a log that was copied earlier.
      if (variants.includes(known)) return;
      variants.push(known);
      known = from.#find({ term: Term(known.previousTerm), index: LogIndex(index - 1) });
    }
  }

  /** Returns the terms of the log that ends at `last`, starting at its first entry. */
  termsUpTo(last: LogId): readonly number[] {
    const terms: number[] = [];
    let known = this.#find(last);
    for (let { index } = last; known !== undefined && index > 0; index--) {
      terms.push(known.entry.id.term);
      known = this.#find({ term: Term(known.previousTerm), index: LogIndex(index - 1) });
    }
    return terms.reverse();
  }

  /** Returns the size of the entries after `index` in the log that ends at `last`. */
  bytesAfter(index: number, last: LogId): number {
    let bytes = 0;
    let known = this.#find(last);
    while (known !== undefined && known.entry.id.index > index) {
      bytes += entryBytes(known.entry);
      known = this.#find({
        term: Term(known.previousTerm),
        index: LogIndex(known.entry.id.index - 1),
      });
    }
    return bytes;
  }

  /** Checks that an entry read from a log equals the entry that was written. */
  entryRead(server: PeerId, entry: LogEntry): void {
    const known = this.#find(entry.id);
    check(
      known?.hash === entryHash(entry),
      'log matching',
      () =>
        `the log of ${server} returned different content for ${entry.id.term}/${entry.id.index}`,
    );
  }

  /** Returns the entry with this ID, if any server has written it. */
  entry(id: LogId): LogEntry | undefined {
    return this.#find(id)?.entry;
  }

  /**
   * Returns the index of the latest configuration in the log that ends at `last` (0 for the initial
   * one).
   */
  configurationIndexAt(last: LogId): number | undefined {
    return last.index === 0 ? 0 : this.#find(last)?.configurationIndex;
  }

  #find({ term, index }: LogId): Known | undefined {
    return this.#known[index]?.find((one) => one.entry.id.term === term);
  }
}
