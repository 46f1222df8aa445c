// A value that several commands change at once, as numbered files of which the last one counts. No
// probe can show that a store's create is atomic, so every writer takes all of these steps:
//
// 1. List the folder. Read the last record, and any later ones that the listing does not show yet.
// 2. Write an intent: a file whose name has a number above all others, and a random part.
// 3. List again. Start over if there is a new record, or another intent with at least that number.
// 4. Create the record with `If-None-Match: *`, under every number after the last record up to the
//    intent's. Start over if one exists.
// 5. List again. The record counts unless a file has a higher number.
//
// Every later record derives from one that counts, if the store has either property:
//
// - Consistent listings. The intent is a ballot, as in Disk Paxos (Gafni and Lamport, 2003). Of two
//   writers with one number, at least one sees the other in step 3. A writer with a higher number
//   finds the record in step 3, or its intent is found in step 5. So a late write can replace only a
//   record that never counted, and a crashed writer's intent is outbid.
// - An atomic create. Step 4 skips no number, so each record is written once, by a writer that knew
//   the one before.
//
// A slow writer that creates a pruned record again finds the later ones in step 5, provided that a
// file which one listing has shown is in later listings too.
import { randomBytes } from 'node:crypto';
import { BackupError, isAccessFailure, reasonOf } from './backup-error.ts';
import { readText, type BackupFolder } from './store.ts';

/** Intents sort by number, so a listing in pages that misses a deleted one reaches a later one. */
const INTENT_DIGITS = 15;
const INTENT_NAME = /^\d{15}-[0-9a-f]+\.intent$/;
const RECORD_NAME = /^\d{1,15}\.json$/;
const INTENT = Buffer.from('{}\n');
const ATTEMPTS_MAX = 20;
/** The most records that one attempt writes, or reads beyond a listing. */
const GAP_MAX = 1_000;
const DELETIONS_MAX = 64;

export type SeriesFormat<Value> = {
  /** The number in the name of a record is padded to this length. */
  readonly digits: number;
  /** A record is deleted only once a listing has shown this many later ones. */
  readonly recordsKept: number;
  /** Throws if the text is invalid. */
  readonly parse: (text: string) => Value;
  /** Returns the message about a record that is invalid or missing. */
  readonly corruptionText: (location: string, cause: unknown) => string;
};

/** The content of the next record, and what `append` returns if that record counts. */
export type Change<Result> = { readonly bytes: Uint8Array; readonly result: Result };

type SeriesFile = { readonly name: string; readonly number: number; readonly isRecord: boolean };

/** A record. The number 0 stands for an empty series. */
type Numbered<Value> = { readonly number: number; readonly value?: Value };

/** The records in one folder. Its methods reject with a `BackupError`. */
export class RecordSeries<Value> {
  readonly #folder: BackupFolder;
  readonly #format: SeriesFormat<Value>;
  /** The listing that has confirmed the last `append`. */
  #confirmed: readonly SeriesFile[] = [];

  constructor(folder: BackupFolder, format: SeriesFormat<Value>) {
    this.#folder = folder;
    this.#format = format;
  }

  /**
   * Returns the last record, and never falls back to an earlier one. It reflects every finished
   * `append`, and possibly an unfinished one that will not count.
   */
  async last(): Promise<Value | undefined> {
    return (await this.#current()).last.value;
  }

  /** Returns the last record if it is certain to count, because no writer has announced a later one. */
  async settled(): Promise<Value | undefined> {
    const { files, last } = await this.#current();
    const isListed = files.some(({ isRecord, number }) => isRecord && number === last.number);
    return isListed && files.at(-1)?.number === last.number ? last.value : undefined;
  }

  /**
   * Adds a record from which every later one derives. After a lost race, `change` is called again,
   * possibly with its own earlier output. If its first call throws, nothing is written.
   */
  async append<Result>(change: (last: Value | undefined) => Change<Result>): Promise<Result> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      if (attempt > 0) await this.#folder.backOff(attempt);
      const { files, last } = await this.#current();
      const { bytes, result } = change(last.value);
      const number = Math.max(last.number, files.at(-1)?.number ?? 0) + 1;
      if (!(await this.#reserve(last.number, number))) continue;
      if (await this.#commit(last.number, number, bytes)) return result;
    }
    const problem = `other commands keep changing ${this.#folder.location}`;
    throw new BackupError('StorageUnavailable', `${problem}; run fewer at once, and try again`);
  }

  /** Deletes old files, after an `append`. */
  async prune(): Promise<void> {
    const files = this.#confirmed;
    const oldestKept = files.filter(({ isRecord }) => isRecord).at(-this.#format.recordsKept);
    const old = files.filter(({ number }) => number < (oldestKept?.number ?? 0));
    for (const { name } of old.slice(0, DELETIONS_MAX)) await this.#folder.deleteFile(name);
  }

  /** Writes an intent. Returns whether it is the only highest one, and `base` still the last record. */
  async #reserve(base: number, number: number): Promise<boolean> {
    if (number - base > GAP_MAX) {
      const problem = `${this.#folder.location} lacks the records ${base + 1} to ${number - 1}`;
      const remedy = 'restore them, or if they never existed, delete the .intent files there';
      throw new BackupError('Corrupt', `${problem}; ${remedy}`);
    }
    const id = randomBytes(16).toString('hex');
    const name = `${String(number).padStart(INTENT_DIGITS, '0')}-${id}.intent`;
    await this.#folder.createFile(name, INTENT);
    const others = (await this.#list()).filter((file) => file.name !== name);
    return others.every((file) => (file.isRecord ? file.number <= base : file.number < number));
  }

  /** Writes the record. Returns false if another writer may continue without having read it. */
  async #commit(base: number, number: number, bytes: Uint8Array): Promise<boolean> {
    // A skipped number would be free for a writer whose listings are delayed.
    for (let next = base + 1; next <= number; next++) {
      if (!(await this.#folder.createFile(this.#nameOf(next), bytes))) return false;
    }
    const files = await this.#list();
    if (files.some((file) => file.number > number)) return false;
    this.#confirmed = files;
    return true;
  }

  async #current(): Promise<{ readonly files: SeriesFile[]; readonly last: Numbered<Value> }> {
    for (let attempt = 1; ; attempt++) {
      const files = await this.#list();
      const number = files.findLast(({ isRecord }) => isRecord)?.number ?? 0;
      try {
        const listed = number === 0 ? { number } : await this.#read(number);
        return { files, last: await this.#lastFrom(listed) };
      } catch (error) {
        // Other writers may have pruned the record since the listing.
        if (!isMissing(error) || attempt === ATTEMPTS_MAX) throw error;
      }
    }
  }

  /** Follows the records that a delayed listing does not show yet. */
  async #lastFrom(listed: Numbered<Value>): Promise<Numbered<Value>> {
    let last = listed;
    while (last.number < listed.number + GAP_MAX) {
      try {
        last = await this.#read(last.number + 1);
      } catch (error) {
        // S3 denies access to a missing object unless the caller may list the bucket.
        if (isMissing(error) || reasonOf(error) === 'AccessDenied') return last;
        throw error;
      }
    }
    const problem = `the listing of ${this.#folder.location} omits ${GAP_MAX} or more records`;
    throw new BackupError('StorageUnavailable', `${problem}; check the health of the service`);
  }

  async #read(number: number): Promise<Numbered<Value>> {
    const name = this.#nameOf(number);
    try {
      return { number, value: this.#format.parse(await readText(this.#folder, name)) };
    } catch (cause) {
      if (isAccessFailure(cause)) throw cause;
      const text = this.#format.corruptionText(`${this.#folder.location}/${name}`, cause);
      throw new BackupError('Corrupt', text, { cause });
    }
  }

  /** Returns the records and the intents, by number. */
  async #list(): Promise<SeriesFile[]> {
    const files = (await this.#folder.list()).files.flatMap((name) => {
      const number = Number.parseInt(name, 10);
      const isRecord = RECORD_NAME.test(name) && name === this.#nameOf(number);
      return isRecord || INTENT_NAME.test(name) ? [{ name, number, isRecord }] : [];
    });
    return files.sort((a, b) => a.number - b.number);
  }

  #nameOf(number: number): string {
    return `${String(number).padStart(this.#format.digits, '0')}.json`;
  }
}

function isMissing(error: unknown): boolean {
  return error instanceof BackupError && reasonOf(error.cause) === 'NotFound';
}
