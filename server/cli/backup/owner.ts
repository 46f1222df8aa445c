// Records who may write to a destination, as DESTINATION/owner/NUMBER.json. The highest number
// counts. Only one writer can create the next one, so concurrent changes are serialized.
import { randomBytes } from 'node:crypto';
import * as z from 'zod';
import { messageOf } from '../../../common/model/error.ts';
import { BackupError, isAccessFailure } from './backup-error.ts';
import { readText, type BackupFolder } from './store.ts';

const FOLDER = 'owner';
const RECORD_NAME = /^[1-9]\d{0,14}\.json$/;
/** A writer may still be reading a record that others have just replaced. */
const RECORDS_KEPT = 4;
const WRITERS_MAX = 8;
const ATTEMPTS_MAX = 10;
/** Two clusters with one schedule write in any order, so one of them can write twice in a row. */
const REPORTS_PER_WRITE = 2;

/** Identifies the cluster that wants to write to a destination. */
export type Writer = {
  /** The name that a rebuild keeps. Without one, only destinations without an owner can be used. */
  readonly owner?: string | undefined;
  /** Tells apart clusters with the same name. A rebuild changes it. */
  readonly writerId?: string | undefined;
  /** The claim of another owner, which this one replaces. */
  readonly takeOverFrom?: string | undefined;
};

const recordSchema = z.object({
  owner: z.string(),
  /** `OWNER@RANDOM`. Each takeover replaces it, so a request that names it works only once. */
  claim: z.string(),
  /** `reports` is the number of its next writes that report another writer. The latest is last. */
  writers: z.array(z.object({ id: z.string(), reports: z.int() })),
});

type OwnerRecord = z.output<typeof recordSchema>;

/**
 * Checks that a writer could claim a destination, without changing it. Returns whether that would
 * change the owner.
 *
 * @throws BackupError DestinationOwned with the choices, or the failure of the storage.
 */
export async function checkOwner(destination: BackupFolder, writer: Writer): Promise<boolean> {
  return (await permittedRecord(destination, writer)).record?.owner !== writer.owner;
}

/**
 * Makes a writer the owner of a destination that has none, or whose claim it takes over. `isShared`
 * is true if another `writerId` has written since the last but one call with this one. Calls with
 * `hasRivals`, which says that the other's backups may remain, do not count.
 *
 * @throws BackupError as `checkOwner`.
 */
export async function claimDestination(
  destination: BackupFolder,
  writer: Writer,
  hasRivals?: boolean,
): Promise<{ readonly isShared: boolean }> {
  const { owner, writerId } = writer;
  const folder = destination.child(FOLDER);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const { number, record } = await permittedRecord(destination, writer);
    const own = record?.owner === owner ? record : undefined;
    if (owner === undefined || (own !== undefined && writerId === undefined)) {
      return { isShared: false };
    }
    const { claim = `${owner}@${randomBytes(4).toString('hex')}`, writers = [] } = own ?? {};
    const next = { owner, claim, writers: afterWrite(writers, writerId, hasRivals) };
    if (await append(folder, number + 1, next)) {
      return { isShared: writers.some(({ id, reports }) => id === writerId && reports > 0) };
    }
  }
  const text = `other commands keep changing ${folder.location}; stop them, and try again`;
  throw new BackupError('StorageUnavailable', text);
}

function afterWrite(writers: OwnerRecord['writers'], id: string | undefined, hasRivals = false) {
  if (id === undefined) return writers;
  const { reports = 0 } = writers.find((one) => one.id === id) ?? {};
  const others = writers
    .filter((one) => one.id !== id)
    .map((one) => ({ ...one, reports: REPORTS_PER_WRITE }));
  return [...others, { id, reports: hasRivals ? reports : Math.max(0, reports - 1) }].slice(
    -WRITERS_MAX,
  );
}

/** Returns whether the record is the newest. A slow writer can recreate a deleted number. */
async function append(folder: BackupFolder, number: number, record: OwnerRecord): Promise<boolean> {
  const bytes = Buffer.from(JSON.stringify(record));
  if (!(await folder.createFile(`${number}.json`, bytes))) return false;
  const numbers = await numbersIn(folder);
  // Old records do no harm, and retention reports a storage that rejects deletions.
  const old = numbers.slice(0, -RECORDS_KEPT).slice(-RECORDS_KEPT);
  await Promise.allSettled(old.map((one) => folder.deleteFile(`${one}.json`)));
  return numbers.every((one) => one <= number);
}

/** Returns the newest record and its number, which is 0 if there is none. */
async function permittedRecord(
  destination: BackupFolder,
  { owner, takeOverFrom }: Writer,
): Promise<{ readonly number: number; readonly record?: OwnerRecord }> {
  const folder = destination.child(FOLDER);
  const number = (await numbersIn(folder)).at(-1);
  if (number === undefined) return { number: 0 };
  const record = await readRecord(folder, `${number}.json`);
  const isTakeover = owner !== undefined && record.claim === takeOverFrom;
  if (record.owner === owner || isTakeover) return { number, record };
  const remedy =
    owner === undefined
      ? `if this is that cluster, give --owner=${record.owner}; otherwise use another destination`
      : `give ${owner} a destination of its own, which a new cluster can fill from this one with ` +
        "spec.bootstrap.restoreFrom, or take this one over, which stops the owner's backups and " +
        `ranges: set spec.backup.takeOverFrom (--take-over-from) to ${record.claim}`;
  const text = `${destination.location} belongs to the cluster ${record.owner}; ${remedy}`;
  throw new BackupError('DestinationOwned', text);
}

async function readRecord(folder: BackupFolder, name: string): Promise<OwnerRecord> {
  try {
    return recordSchema.parse(JSON.parse(await readText(folder, name)));
  } catch (cause) {
    if (isAccessFailure(cause)) throw cause;
    const problem = cause instanceof z.ZodError ? 'its fields are invalid' : messageOf(cause);
    const text = `cannot read the owner in ${folder.location}/${name} (${problem})`;
    throw new BackupError('Corrupt', `${text}; if this persists, delete that file`, { cause });
  }
}

async function numbersIn(folder: BackupFolder): Promise<number[]> {
  const names = (await folder.list()).files.filter((name) => RECORD_NAME.test(name));
  return names.map((name) => Number.parseInt(name, 10)).sort((a, b) => a - b);
}
