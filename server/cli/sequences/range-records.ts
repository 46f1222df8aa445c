// The ranges of sequences in a backup destination: one numbered series of files for each keyspace, as
// `sequences/KEYSPACE/NUMBER.json`. Each has the ends of all prefixes, so only the last one is read.
import * as z from 'zod';
import {
  RANGE_ENDS_MAX,
  endFor,
  rangeEndsSchema,
  type RangeEnd,
} from '../../../common/backup/sequence-rules.ts';
import { INT64_MAX } from '../../../common/counters/operation.ts';
import { largest, ruleText, type SequenceStatus } from '../../../common/counters/sequences.ts';
import { messageOf } from '../../../common/model/error.ts';
import { checkKeyspaceName } from '../../../common/model/keyspace.ts';
import { sealedJson, unsealedJson } from '../../../common/files/sealed-json.ts';
import { BackupError, isAccessFailure } from '../backup/backup-error.ts';

import { readText, type BackupFolder } from '../backup/store.ts';

const FOLDER = 'sequences';
const PROBE = 'probe.json';
const DIGITS = 12;
const NAME_PATTERN = /^\d{12}\.json$/;
/** A record is deleted only once this many later ones exist. */
const RECORDS_KEPT = 32;
/** Each lost race means that another writer has succeeded. */
const ATTEMPTS_MAX = 20;

const recordSchema = z.object({ format: z.literal(1), ends: rangeEndsSchema });

/** The numbers above `from`, up to and including `to`. */
export type Range = { readonly from: bigint; readonly to: bigint };

/** The records of one keyspace. Its methods reject with a `BackupError`. */
export class RangeRecords {
  readonly #folder: BackupFolder;

  constructor(destination: BackupFolder, keyspace: string) {
    this.#folder = destination.child(FOLDER).child(keyspace);
  }

  /** Returns the last record. It never falls back to an earlier one, which would repeat numbers. */
  async last(): Promise<{ readonly number: number; readonly ends: readonly RangeEnd[] }> {
    const number = (await this.#numbers()).at(-1);
    if (number === undefined) return { number: 0, ends: [] };
    try {
      const text = await readText(this.#folder, nameOf(number));
      return { number, ends: recordSchema.parse(unsealedJson(text)).ends };
    } catch (cause) {
      if (isAccessFailure(cause)) throw cause;
      const problem = `cannot read ${this.#folder.location}/${nameOf(number)}: ${messageOf(cause)}`;
      const remedy = 'restore that file; without it, numbers of its range could repeat';
      throw new BackupError('Corrupt', `${problem}; ${remedy}`, { cause });
    }
  }

  /** Records a range for a rule that no other writer gets. It also covers the rule's own ceiling. */
  async take(status: SequenceStatus): Promise<Range> {
    const { keyspace, prefix, token, ceiling, highest, step } = status;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const last = await this.last();
      const recorded = endFor(status, last.ends);
      // A range that starts at the ceiling would let the rule use up its last one.
      const isForeign =
        status.state === 'open' && recorded === ceiling && !hasLastRange(status, last.ends);
      const from = isForeign && ceiling < INT64_MAX ? ceiling + 1n : largest(recorded, ceiling);
      const end = largest(from, highest) + BigInt(step);
      const to = end > INT64_MAX ? INT64_MAX : end;
      const others = last.ends.filter((other) => other.prefix !== prefix);
      if (from === INT64_MAX || others.length >= RANGE_ENDS_MAX) {
        const cause = from === INT64_MAX ? 'its numbers' : "the keyspace's prefixes";
        const problem = `${ruleText(status)} gets no range, because ${cause} are used up`;
        throw new BackupError('Failed', `${problem}; use another keyspace`);
      }
      const ends = [...others, { keyspace, prefix, to: String(to), token }];
      if (await this.#create(last.number + 1, sealedJson({ format: 1, ends }))) return { from, to };
    }
    const problem = `other writers keep taking the ranges in ${this.#folder.location}`;
    throw new BackupError('StorageUnavailable', `${problem}; try again`);
  }

  /** Deletes old records. */
  async prune(): Promise<void> {
    for (const number of (await this.#numbers()).slice(0, -RECORDS_KEPT)) {
      await this.#folder.deleteFile(nameOf(number));
    }
  }

  /** Returns false if another writer has created the record first. */
  async #create(number: number, content: Uint8Array): Promise<boolean> {
    if (!(await this.#folder.createFile(nameOf(number), content))) return false;
    // A slow writer may have created a record again that was deleted meanwhile.
    return (await this.#numbers()).every((other) => other < number + RECORDS_KEPT);
  }

  async #numbers(): Promise<number[]> {
    const { files } = await this.#folder.list();
    return files.filter((name) => NAME_PATTERN.test(name)).map((name) => parseInt(name, 10));
  }
}

/** Whether a rule has the last range. If not, its own may be from another destination, and used in this one. */
export function hasLastRange(status: SequenceStatus, ends: readonly RangeEnd[]): boolean {
  const isOwn = ends.some(
    ({ prefix, token }) => prefix === status.prefix && token === status.token,
  );
  return isOwn && endFor(status, ends) === status.ceiling;
}

/** @throws BackupError unless the storage rejects the creation of a file that exists. */
export async function checkConditionalWrites(destination: BackupFolder): Promise<void> {
  const create = () => destination.child(FOLDER).createFile(PROBE, sealedJson({ format: 1 }));
  if (!(await create()) || !(await create())) return;
  throw new BackupError(
    'ConditionalWritesIgnored',
    `the storage of ${destination.location} overwrites an object despite If-None-Match, so two ` +
      'groups could take the same range; use a storage that supports conditional writes',
  );
}

/** The ends of the ranges in a destination, and the reasons why some may be missing. */
export type RangeEnds = { readonly ends: RangeEnd[]; readonly problems: readonly string[] };

/** Reads the last record of every keyspace. A corrupt one is a problem. @throws BackupError */
export async function readRangeEnds(destination: BackupFolder): Promise<RangeEnds> {
  const { folders } = await destination.child(FOLDER).list();
  const ends: RangeEnd[] = [];
  const problems: string[] = [];
  for (const keyspace of folders.filter((name) => checkKeyspaceName(name) === undefined)) {
    try {
      ends.push(...(await new RangeRecords(destination, keyspace).last()).ends);
    } catch (error) {
      if (isAccessFailure(error)) throw error;
      problems.push(messageOf(error));
    }
    if (ends.length <= RANGE_ENDS_MAX) continue;
    const problem = `${destination.location} has ranges of more than ${RANGE_ENDS_MAX} prefixes`;
    throw new BackupError('Failed', `${problem}; move those of unused keyspaces out of ${FOLDER}/`);
  }
  return { ends, problems };
}

function nameOf(number: number): string {
  return `${String(number).padStart(DIGITS, '0')}.json`;
}
