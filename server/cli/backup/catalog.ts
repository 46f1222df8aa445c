// Finds the backups that `atomic admin backup --into` stores as DESTINATION/CLUSTER_ID/NAME.
import { randomBytes } from 'node:crypto';
import { isPlainName, MANIFEST_FILE, type BackupManifest } from '../../../proto/backup/manifest.ts';
import { messageOf } from '../../../proto/model/error.ts';
import { BackupError, isAccessFailure, reasonOf } from './backup-error.ts';
import { readManifest, verifyBackup } from './backup.ts';
import type { BackupFolder } from './store.ts';

const NAME_PATTERN = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z-[0-9a-z]+$/;
const READS_IN_FLIGHT_MAX = 8;

/** A folder with the name of a backup. */
export type CatalogEntry = {
  readonly name: string;
  readonly folder: BackupFolder;
  /** The location of the folder that contains it. */
  readonly parent: string;
} & (
  | { readonly state: 'complete'; readonly manifest: BackupManifest }
  /** It has no manifest: the attempt is running or was killed. */
  | { readonly state: 'incomplete' }
  /** Its manifest is corrupt, or of a newer version. */
  | { readonly state: 'unreadable'; readonly problem: string }
);

/** A backup whose files have been verified. */
export type FoundBackup = {
  readonly folder: BackupFolder;
  readonly manifest: BackupManifest;
  /** About newer backups that were passed over. */
  readonly warnings: readonly string[];
};

/** Returns a unique name, `YYYYMMDDTHHMMSSZ-RANDOM`. */
export function newBackupName(startedAt: Date): string {
  const time = startedAt.toISOString().replaceAll(/[-:]|\.\d+/g, '');
  return `${time}-${randomBytes(4).toString('hex')}`;
}

/** Returns the time in the name of a backup in Unix milliseconds, or NaN for any other name. */
export function timeInName(name: string): number {
  if (!NAME_PATTERN.test(name)) return NaN;
  return Date.parse(name.replace(NAME_PATTERN, '$1-$2-$3T$4:$5:$6Z'));
}

/** Returns the entries in the folder of one cluster, oldest first. Reads only their manifests. */
export async function clusterEntries(parent: BackupFolder): Promise<CatalogEntry[]> {
  return entriesAmong(parent, (await parent.list()).folders);
}

/** Returns the entries in a destination or in the folder of one cluster, oldest first. */
export async function listEntries(location: BackupFolder): Promise<CatalogEntry[]> {
  const { folders } = await location.list();
  const entries = await entriesAmong(location, folders);
  for (const name of folders.filter((one) => isPlainName(one) && !NAME_PATTERN.test(one))) {
    entries.push(...(await clusterEntries(location.child(name))));
  }
  return entries.sort(byAge);
}

/**
 * Verifies the backup at `location` or, if that holds the backups of one cluster, the newest one.
 * It never falls back to an older backup, because that would lose writes without consent.
 *
 * @throws BackupError NotFound if there is no backup; Corrupt, naming the next older backup; Failed
 * if there are backups of several clusters.
 */
export async function findBackup(location: BackupFolder): Promise<FoundBackup> {
  const { files } = await location.list();
  if (files.includes(MANIFEST_FILE)) {
    return { folder: location, manifest: await verifyBackup(location), warnings: [] };
  }
  const entries = await listEntries(location);
  const backups = entries.filter(({ state }) => state !== 'incomplete');
  const newest = backups.at(-1);
  if (newest === undefined) throw noBackup(location, files);
  checkOneCluster(location, backups);
  const warnings = [
    ...(await incompleteWarnings(entries.slice(entries.indexOf(newest) + 1))),
    ...indexWarnings(newest, backups),
  ];
  try {
    return { folder: newest.folder, manifest: await verifyBackup(newest.folder), warnings };
  } catch (cause) {
    if (isAccessFailure(cause)) throw cause;
    const older = backups.slice(0, -1).findLast(({ state }) => state === 'complete');
    const hint =
      older === undefined
        ? `${location.location} holds no older one`
        : `the next older one is ${older.folder.location}`;
    throw new BackupError('Corrupt', `${messageOf(cause)}; ${hint}`, { cause });
  }
}

async function entriesAmong(
  parent: BackupFolder,
  folders: readonly string[],
): Promise<CatalogEntry[]> {
  const names = folders.filter((name) => NAME_PATTERN.test(name));
  const entries: CatalogEntry[] = [];
  for (let first = 0; first < names.length; first += READS_IN_FLIGHT_MAX) {
    const batch = names.slice(first, first + READS_IN_FLIGHT_MAX);
    entries.push(...(await Promise.all(batch.map((name) => entryOf(parent, name)))));
  }
  return entries.sort(byAge);
}

async function entryOf(parent: BackupFolder, name: string): Promise<CatalogEntry> {
  const place = { name, folder: parent.child(name), parent: parent.location };
  try {
    return { ...place, state: 'complete', manifest: await readManifest(place.folder) };
  } catch (error) {
    if (isAccessFailure(error)) throw error;
    if (reasonOf(error) === 'NotFound') return { ...place, state: 'incomplete' };
    return { ...place, state: 'unreadable', problem: messageOf(error) };
  }
}

function byAge(a: CatalogEntry, b: CatalogEntry): number {
  return startMs(a) - startMs(b) || (a.name < b.name ? -1 : 1);
}

/** The manifest tells apart backups that began within the same second. */
function startMs(entry: CatalogEntry): number {
  const startedAt = entry.state === 'complete' ? entry.manifest.startedAt : undefined;
  return startedAt === undefined ? timeInName(entry.name) + 999 : Date.parse(startedAt);
}

function noBackup({ location }: BackupFolder, files: readonly string[]): BackupError {
  const problem =
    files.length === 0
      ? 'holds no complete backup'
      : `has no ${MANIFEST_FILE}: it is not a backup, or the backup is incomplete`;
  const remedy = 'give the location of a backup, or of the folder with the backups of a cluster';
  return new BackupError('NotFound', `${location} ${problem}; ${remedy}`);
}

function checkOneCluster({ location }: BackupFolder, backups: readonly CatalogEntry[]): void {
  const parents = [...new Set(backups.map(({ parent }) => parent))].sort();
  if (parents.length > 1) {
    const text = `${location} holds the backups of several clusters; choose one of them`;
    throw new BackupError('Failed', `${text}: ${parents.join(', ')}`);
  }
  const sources = new Set(
    backups.flatMap((entry) => (entry.state === 'complete' ? sourceText(entry.manifest) : [])),
  );
  if (sources.size <= 1) return;
  const text = `${location} holds the backups of ${[...sources].sort().join(' and ')}`;
  throw new BackupError('Failed', `${text}; choose one backup with atomic admin list_backups`);
}

function sourceText({ group, clusterId = 'unknown' }: BackupManifest): string {
  return `group ${group} of cluster ${clusterId}`;
}

/** The log index only grows, unless a group has lost entries. */
function indexWarnings(newest: CatalogEntry, backups: readonly CatalogEntry[]): string[] {
  const indexOf = (entry: CatalogEntry): number =>
    entry.state === 'complete' ? entry.manifest.lastIncludedIndex : 0;
  const furthest = backups.reduce((a, b) => (indexOf(b) > indexOf(a) ? b : a), newest);
  if (furthest === newest) return [];
  const found = `${furthest.folder.location} has an earlier time but a later log index`;
  return [`${found}: a clock was wrong or the group lost writes, so it may be the better backup`];
}

async function incompleteWarnings(entries: readonly CatalogEntry[]): Promise<string[]> {
  // A failed attempt may leave an empty folder, which was never a backup.
  for (const { folder } of entries.toReversed()) {
    if ((await folder.list()).files.length === 0) continue;
    return [`${folder.location} is newer, but was skipped because it has no ${MANIFEST_FILE}`];
  }
  return [];
}
