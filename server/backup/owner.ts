// Records who may write to a destination, as DESTINATION/owner/NUMBER.json.
import { randomBytes } from 'node:crypto';
import * as z from 'zod';
import { messageOf } from '../../common/model/error.ts';
import { BackupError } from './backup-error.ts';
import { readRangeEnds } from './ranges/range-records.ts';
import { RecordSeries, type SeriesFormat } from './record-series.ts';
import type { BackupFolder } from './store.ts';

const FOLDER = 'owner';
/** The owner of a retired destination. */
const RETIRED = 'retired';
const WRITERS_MAX = 8;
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

type Ownership = Pick<OwnerRecord, 'owner' | 'claim'>;

const FORMAT: SeriesFormat<OwnerRecord> = {
  digits: 1,
  recordsKept: 4,
  parse: (text) => recordSchema.parse(JSON.parse(text)),
  corruptionText: (location, cause) => {
    const problem = cause instanceof z.ZodError ? 'its fields are invalid' : messageOf(cause);
    return `cannot read the owner in ${location} (${problem}); if this persists, delete that file`;
  },
};

/** Returns undefined if the destination has no owner. */
export async function readOwner(destination: BackupFolder): Promise<Ownership | undefined> {
  const record = await new RecordSeries(destination.child(FOLDER), FORMAT).last();
  return record && { owner: record.owner, claim: record.claim };
}

/**
 * Keeps every cluster from writing to a destination, until one takes it over.
 *
 * @throws Error unless its owner is `expectedOwner`, or it is retired already. Without an owner it
 * must have ranges, because success for a mistyped location would leave the real one in use.
 */
export async function retireDestination(
  destination: BackupFolder,
  expectedOwner: string | undefined,
): Promise<void> {
  const { location } = destination;
  const { owner, claim } = (await readOwner(destination)) ?? {};
  if (owner === undefined && (await readRangeEnds(destination)).ends.length === 0) {
    throw new Error(`${location} has neither an owner nor ranges of sequences; check --from`);
  }
  if (owner !== expectedOwner && owner !== RETIRED) {
    const found = owner === undefined ? 'has no owner' : `belongs to the cluster ${owner}`;
    throw new Error(`${location} ${found}, and was not retired; check --from and --owner`);
  }
  await claimDestination(destination, { owner: RETIRED, takeOverFrom: claim });
}

/**
 * Checks that a writer could claim a destination, without changing it. Returns whether that would
 * change the owner.
 *
 * @throws BackupError DestinationOwned with the choices, or the failure of the storage.
 */
export async function checkOwner(destination: BackupFolder, writer: Writer): Promise<boolean> {
  const record = await readOwner(destination);
  checkPermitted(destination, writer, record);
  return record?.owner !== writer.owner;
}

/**
 * Checks that a new cluster which is to take a destination over finds an owner there. At a mistyped
 * location it would otherwise start empty. A running cluster is not checked, because it may keep
 * the claim from its first start when it gets another destination.
 *
 * @throws BackupError NotFound, or the failure of the storage.
 */
export async function checkTakeover(
  destination: BackupFolder,
  { takeOverFrom }: Writer,
): Promise<void> {
  if (takeOverFrom === undefined || (await readOwner(destination)) !== undefined) return;
  throw new BackupError(
    'NotFound',
    `${destination.location} has no owner, so it is not the destination of ${takeOverFrom}; ` +
      'correct the location. If the location is right, remove spec.backup.takeOverFrom (--take-over-from)',
  );
}

/** Returns what a running cluster is told where `checkTakeover` would refuse a new one. */
export async function takeoverWarnings(
  destination: BackupFolder,
  { takeOverFrom }: Writer,
): Promise<string[]> {
  if (takeOverFrom === undefined || (await readOwner(destination)) !== undefined) return [];
  return [
    `${destination.location} had no owner, so nothing was taken over from ${takeOverFrom}; ` +
      'check the location, unless you meant to start a new destination',
  ];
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
  if (owner === undefined) {
    await checkOwner(destination, writer);
    return { isShared: false };
  }
  const series = new RecordSeries(destination.child(FOLDER), FORMAT);
  // The owner can restore from a store that is full or read-only.
  if (writerId === undefined && (await series.settled())?.owner === owner)
    return { isShared: false };
  const isShared = await series.append((record) => {
    checkPermitted(destination, writer, record);
    const own = record?.owner === owner ? record : undefined;
    const { claim = `${owner}@${randomBytes(4).toString('hex')}`, writers = [] } = own ?? {};
    const next = { owner, claim, writers: afterWrite(writers, writerId, hasRivals) };
    const result = writers.some(({ id, reports }) => id === writerId && reports > 0);
    return { bytes: Buffer.from(JSON.stringify(next)), result };
  });
  // Old records do no harm, and retention reports a storage that rejects deletions.
  await series.prune().catch(() => undefined);
  return { isShared };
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

function checkPermitted(
  destination: BackupFolder,
  { owner, takeOverFrom }: Writer,
  record: Ownership | undefined,
): void {
  if (record === undefined) return;
  const isTakeover = owner !== undefined && record.claim === takeOverFrom;
  if (record.owner === owner || isTakeover) return;
  if (record.owner === RETIRED) {
    throw new BackupError(
      'DestinationOwned',
      `${destination.location} is retired, and using it again can repeat the numbers of ` +
        'sequences; use the destination that has replaced it',
    );
  }
  const remedy =
    owner === undefined
      ? `if this is that cluster, give --owner=${record.owner}; otherwise use another destination`
      : `give ${owner} a destination of its own. A new cluster can still restore these backups with ` +
        "spec.bootstrap.restoreFrom. Taking over this destination instead stops the owner's backups, " +
        'and its sequences get no new ranges. ' +
        `To take it over, set spec.backup.takeOverFrom (--take-over-from) to ${record.claim}`;
  const text = `${destination.location} belongs to the cluster ${record.owner}; ${remedy}`;
  throw new BackupError('DestinationOwned', text);
}
