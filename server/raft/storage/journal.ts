import {
  encodeJournalRecord,
  JOURNAL_ID_BYTES,
  type JournaledWrite,
} from '../encoding/journal-frame.ts';
import type { RaftError } from '../../../proto/model/error.ts';
import { makeDurableDirectory } from './fs/durable-directory.ts';
import type { FileHandle, FileSystem } from './fs/file-system.ts';
import { journalDirectory, journalPath, settleJournal } from './journal-recovery.ts';
import { storageError } from './storage-error.ts';
import { fillWithZeros } from './fs/zeros.ts';

/** A file whose writes the journal makes durable. */
export type Journaled = {
  /** Seen from the data path. */
  readonly path: string;
  /** Makes all that was written before durable in the file itself. */
  readonly syncInPlace: () => Promise<void>;
};

/** What was written to a file since its last sync. */
export type Unsynced = {
  readonly writes: JournaledWrite[];
  /** Of their contents, and `WRITE_OVERHEAD_BYTES` for each. */
  readonly bytes: number;
};

type Waiter = Unsynced & {
  readonly file: Journaled;
  readonly settled: boolean;
  readonly resolve: () => void;
  readonly reject: (error: RaftError) => void;
};

export type JournalOptions = {
  /** Drawn for this journal: `JOURNAL_ID_BYTES` that nobody can guess. */
  readonly id: Uint8Array;
  /** 4 MiB by default. */
  readonly halfBytes?: number;
};

const HALF_BYTES = 4_194_304;
const ROOM_LEFT_BYTES = 1_048_576;
/** A half has room for this many of the largest records. */
const RECORDS_OF_HALF = 8;
/** What a write takes in a record at most, beside its content. */
export const WRITE_OVERHEAD_BYTES = 32;
/** What a file takes in a record at most, beside its writes. */
const FILE_OVERHEAD_BYTES = 256;

/**
 * One file in which all groups of a server note what they write to their logs, so that one sync does
 * for all of them. A power failure may take from the logs what was synced here alone: the next start
 * puts it back (`settleJournal`).
 *
 * The file has two halves. While one is written, the logs that the other speaks of are synced
 * themselves; only then is it written over.
 */
export class Journal {
  readonly id: Uint8Array;
  readonly #fileSystem: FileSystem;
  readonly #dataPath: string;
  readonly #file: FileHandle;
  readonly #halfBytes: number;
  /** Where the half that is being written begins, and how much of it is. */
  #start = JOURNAL_ID_BYTES;
  #end = 0;
  #sequence = 0;
  #firstOfHalf = 1;
  #neededFrom = 1;
  /** Those that the half speaks of. */
  #files = new Set<Journaled>();
  /** Resolves when nothing of the other half is needed. */
  #otherIsFree: Promise<void> = Promise.resolve();
  #queue: Waiter[] = [];
  #running: Promise<void> | undefined;
  #failure: RaftError | undefined;

  private constructor(
    where: { readonly fileSystem: FileSystem; readonly dataPath: string },
    opened: { readonly file: FileHandle; readonly id: Uint8Array; readonly halfBytes: number },
  ) {
    this.id = opened.id;
    this.#fileSystem = where.fileSystem;
    this.#dataPath = where.dataPath;
    this.#file = opened.file;
    this.#halfBytes = opened.halfBytes;
  }

  /**
   * Settles what an earlier journal of the groups below `dataPath` holds, and begins a new one.
   *
   * @throws RaftError EIO or ENOSPC.
   */
  static async open(
    fileSystem: FileSystem,
    dataPath: string,
    { id, halfBytes = HALF_BYTES }: JournalOptions,
  ): Promise<Journal> {
    const path = journalPath(dataPath);
    try {
      await makeDurableDirectory(fileSystem, journalDirectory(dataPath));
      await settleJournal(fileSystem, dataPath);
      const file = await fileSystem.open(path, 'create');
      try {
        const size = JOURNAL_ID_BYTES + 2 * halfBytes;
        // A journal that takes the last of the room would keep the groups from starting.
        await fillWithZeros(file, size + ROOM_LEFT_BYTES);
        await file.truncate(size);
        file.writeNow(id, 0);
        await file.sync();
        await fileSystem.syncDirectory(journalDirectory(dataPath));
      } catch (error) {
        await file.close();
        await fileSystem.remove(path);
        throw error;
      }
      return new Journal({ fileSystem, dataPath }, { file, id, halfBytes });
    } catch (error) {
      throw storageError(`cannot open ${path}`, error);
    }
  }

  /** The most that `write` takes at once. */
  get bytesMax(): number {
    return this.#halfBytes / RECORDS_OF_HALF;
  }

  /** Resolves when this was made durable. @throws RaftError EIO, from then on for everything. */
  write(file: Journaled, unsynced: Unsynced): Promise<void> {
    return this.#enqueue({ ...unsynced, file, settled: false });
  }

  /** From now on nothing counts that was said of a file, which was synced itself. @throws as `write`. */
  forget(file: Journaled): Promise<void> {
    return this.#enqueue({ writes: [], bytes: 0, file, settled: true });
  }

  /** After all files were closed: leaves each log whole by itself. @throws RaftError EIO. */
  async close(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    await this.#otherIsFree;
    await this.#file.close();
    // Once a sync has failed, only a new start can tell what is where.
    if (this.#failure === undefined) await settleJournal(this.#fileSystem, this.#dataPath);
  }

  #enqueue(change: Omit<Waiter, 'resolve' | 'reject'>): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#queue.push({ ...change, resolve, reject });
      this.#running ??= this.#run();
    });
  }

  async #run(): Promise<void> {
    // What the other groups write before the program waits for anything joins the first record.
    await Promise.resolve();
    while (this.#queue.length > 0) {
      const batch = this.#takeBatch();
      try {
        if (this.#end + 2 * this.bytesMax > this.#halfBytes) await this.#turnOver();
        await this.#append(batch);
        for (const { resolve } of batch) resolve();
      } catch (error) {
        this.#fail(error, batch);
      }
    }
    this.#running = undefined;
  }

  #takeBatch(): readonly Waiter[] {
    let bytes = 0;
    const excess = this.#queue.findIndex((change, at) => {
      bytes += change.bytes + FILE_OVERHEAD_BYTES;
      return at > 0 && bytes > this.bytesMax;
    });
    return this.#queue.splice(0, excess === -1 ? this.#queue.length : excess);
  }

  async #append(batch: readonly Waiter[]): Promise<void> {
    const files = batch.map(({ file, writes, settled }) => {
      this.#files.add(file);
      return { path: file.path, writes, settled };
    });
    this.#sequence++;
    const record = { sequence: this.#sequence, neededFrom: this.#neededFrom, files };
    const bytes = encodeJournalRecord(this.id, record);
    this.#file.writeNow(bytes, this.#start + this.#end);
    this.#end += bytes.length;
    await this.#file.sync();
  }

  /** Goes over to the other half. */
  async #turnOver(): Promise<void> {
    await this.#otherIsFree;
    if (this.#failure !== undefined) throw this.#failure;
    this.#neededFrom = this.#firstOfHalf;
    // Says so before the first of the records that are not needed is written over.
    await this.#append([]);
    const files = this.#files;
    this.#files = new Set();
    const other = JOURNAL_ID_BYTES + this.#halfBytes;
    this.#start = this.#start === other ? JOURNAL_ID_BYTES : other;
    this.#end = 0;
    this.#firstOfHalf = this.#sequence + 1;
    this.#otherIsFree = this.#settle(files);
  }

  /** One after the other: the groups wait for the syncs of this journal meanwhile. */
  async #settle(files: ReadonlySet<Journaled>): Promise<void> {
    try {
      for (const file of files) await file.syncInPlace();
    } catch (error) {
      this.#fail(error, []);
    }
  }

  #fail(error: unknown, batch: readonly Waiter[]): void {
    this.#failure ??= storageError(`cannot write ${journalPath(this.#dataPath)}`, error);
    for (const { reject } of [...batch, ...this.#queue.splice(0)]) reject(this.#failure);
  }
}
