import { OLDEST_STORED_FORMAT } from '../../../common/counters/format.ts';
import { TableDigest, combinedHash, type KeyspaceDigests } from '../state/digest.ts';
import { formatOfOpening } from '../state/opening.ts';
import { KeyedHashing, type Hashing } from '../state/table/hashing.ts';
import { KEY_AT, compareKeys, valueAt } from '../state/table/record.ts';
import { SessionDigest, type SessionImage } from '../state/retries/session.ts';
import { perTable } from '../state/table/tables.ts';
import type { TurnBudget } from '../turn-budget.ts';
import { SnapshotFormatError } from './format.ts';
import {
  parseSnapshot,
  type FileChunks,
  type KeyspaceSink,
  type RecordSink,
  type SessionSink,
} from './parse.ts';

/** Words of a record's header and the longest key that the header can describe. */
const KEY_WORDS_MAX = KEY_AT + 256;

export type SnapshotSummary = {
  /** The number of counters in all keyspaces. */
  readonly counters: number;
  /** The data format. */
  readonly format: number;
};

/**
 * Checks that a file in this server's format can be loaded and matches its state hash. It holds
 * one block and the session IDs in memory, and builds no state.
 *
 * @throws SnapshotFormatError if the file is corrupt or incomplete.
 */
export async function validateSnapshot(
  chunks: FileChunks,
  budget: TurnBudget,
): Promise<SnapshotSummary> {
  const keyspaces: KeyspaceDigests[] = [];
  let format = OLDEST_STORED_FORMAT;
  await parseSnapshot(chunks, budget, (header) => {
    format = formatOfOpening(header.sequences);
    return {
      addKeyspace: ({ name }): KeyspaceSink => {
        const hashing = new KeyedHashing(header.seed);
        const tables = perTable(() => new RecordValidator(hashing));
        const sessions = new SessionValidator();
        const digests = perTable((table) => tables[table].digest);
        keyspaces.push({ name, sessions: sessions.digest, ...digests });
        return { ...tables, sessions };
      },
      hash: () => combinedHash(keyspaces, header),
    };
  });
  return { counters: keyspaces.reduce((total, { counters }) => total + counters.size, 0), format };
}

/** Requires strictly ascending keys, which rules out duplicates without remembering the keys. */
class RecordValidator implements RecordSink {
  readonly digest: TableDigest;
  readonly #previous = new Int32Array(KEY_WORDS_MAX);
  #previousPosition = -1;

  constructor(hashing: Hashing) {
    this.digest = new TableDigest(hashing);
  }

  get size(): number {
    return this.digest.size;
  }

  set(words: Int32Array, at: number): void {
    const previous = this.#previous;
    const position = this.digest.hashing.ofKey(words, at) >>> 0;
    const distance = position - this.#previousPosition;
    if (distance < 0 || (distance === 0 && compareKeys(previous, 0, words, at) >= 0)) {
      throw new SnapshotFormatError('a key is duplicated or out of order');
    }
    this.#previousPosition = position;
    const length = valueAt(words, at) - at;
    for (let offset = 0; offset < length; offset++) previous[offset] = words[at + offset] ?? 0;
    this.digest.count(words, at, 1);
  }
}

class SessionValidator implements SessionSink {
  readonly digest = new SessionDigest();
  readonly #ids = new Set<number>();

  restore(session: SessionImage): void {
    if (this.#ids.has(session.id)) throw new SnapshotFormatError('a session is duplicated');
    this.#ids.add(session.id);
    this.digest.count(session, 1);
  }
}
