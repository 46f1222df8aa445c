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
import {
  followsClock,
  largest,
  ruleText,
  type SequenceStatus,
} from '../../../common/counters/sequences.ts';
import { messageOf } from '../../../common/model/error.ts';
import { checkKeyspaceName } from '../../../common/model/keyspace.ts';
import { sealedJson, unsealedJson } from '../../../common/files/sealed-json.ts';
import { BackupError, isAccessFailure } from '../backup-error.ts';
import { RecordSeries, type SeriesFormat } from '../record-series.ts';
import type { BackupFolder } from '../store.ts';

const FOLDER = 'sequences';

const recordSchema = z.object({ format: z.literal(1), ends: rangeEndsSchema });

const FORMAT: SeriesFormat<readonly RangeEnd[]> = {
  digits: 12,
  recordsKept: 32,
  parse: (text) => recordSchema.parse(unsealedJson(text)).ends,
  corruptionText: (location, cause) =>
    `cannot read ${location}: ${messageOf(cause)}; restore that file; without it, numbers of its range could repeat`,
};

/** The numbers above `from`, up to and including `to`. */
export type Range = { readonly from: bigint; readonly to: bigint };

/** The records of one keyspace. Its methods reject with a `BackupError`. */
export class RangeRecords {
  readonly #series: RecordSeries<readonly RangeEnd[]>;

  constructor(destination: BackupFolder, keyspace: string) {
    this.#series = new RecordSeries(destination.child(FOLDER).child(keyspace), FORMAT);
  }

  /** Returns the last record, which covers every range that was granted. */
  async last(): Promise<{ readonly ends: readonly RangeEnd[] }> {
    return { ends: (await this.#series.last()) ?? [] };
  }

  /** Records a range for a rule that no other writer gets. It also covers the rule's own ceiling. */
  take(status: SequenceStatus): Promise<Range> {
    const { keyspace, prefix, token, ceiling, highest, step } = status;
    return this.#series.append((last = []) => {
      const recorded = endFor(status, last);
      // A range that starts at the ceiling would let the rule use up its last one.
      const isForeign =
        status.state === 'open' && recorded === ceiling && !hasLastRange(status, last);
      const used = largest(recorded, followsClock(status) ? highest : ceiling);
      const from = isForeign && ceiling < INT64_MAX ? ceiling + 1n : used;
      const end = largest(from, highest) + BigInt(step);
      const to = end > INT64_MAX ? INT64_MAX : end;
      const others = last.filter((other) => other.prefix !== prefix);
      if (from === INT64_MAX || others.length >= RANGE_ENDS_MAX) {
        const cause = from === INT64_MAX ? 'its numbers' : "the keyspace's prefixes";
        const problem = `${ruleText(status)} gets no range, because ${cause} are used up`;
        throw new BackupError('Failed', `${problem}; use another keyspace`);
      }
      const ends = [...others, { keyspace, prefix, to: String(to), token }];
      return { bytes: sealedJson({ format: 1, ends }), result: { from, to } };
    });
  }

  /** Deletes old records, after `take`. */
  prune(): Promise<void> {
    return this.#series.prune();
  }
}

/** Whether a rule has the last range. If not, its own may be from another destination, and used in this one. */
export function hasLastRange(status: SequenceStatus, ends: readonly RangeEnd[]): boolean {
  const isOwn = ends.some(
    ({ prefix, token }) => prefix === status.prefix && token === status.token,
  );
  return isOwn && endFor(status, ends) === status.ceiling;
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
