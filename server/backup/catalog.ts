// Finds the backups that `atomic admin backup --into` stores as DESTINATION/CLUSTER_ID/NAME.
import { randomBytes } from 'node:crypto';
import { isPlainName, MANIFEST_FILE, type BackupManifest } from '../../common/backup/manifest.ts';
import { messageOf } from '../../common/model/error.ts';
import { BackupError, isAccessFailure, reasonOf } from './backup-error.ts';
import { readManifest } from './backup.ts';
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
  /** Its manifest is corrupt or of a newer version, or the storage refuses it with `denial`. */
  | { readonly state: 'unreadable'; readonly problem: string; readonly denial?: BackupError }
);

export type CompleteEntry = Extract<CatalogEntry, { state: 'complete' }>;

export function isComplete(entry: CatalogEntry): entry is CompleteEntry {
  return entry.state === 'complete';
}

/** Returns the storage's refusal if it withholds the last backup among `entries`, which are sorted by time. */
export function denialOfLast(entries: readonly CatalogEntry[]): BackupError | undefined {
  const last = entries.findLast(({ state }) => state !== 'incomplete');
  return last?.state === 'unreadable' ? last.denial : undefined;
}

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

/** Returns the entries in the folder of one cluster, by time. Reads only their manifests. */
export async function clusterEntries(parent: BackupFolder): Promise<CatalogEntry[]> {
  return entriesAmong(parent, (await parent.list()).folders);
}

/** Returns the entries in a destination or in one cluster's folder, by time. Skips the folder `except`. */
export async function listEntries(location: BackupFolder, except = ''): Promise<CatalogEntry[]> {
  const { folders } = await location.list();
  const entries = await entriesAmong(location, folders);
  for (const name of clusterFolderNames(folders).filter((one) => one !== except)) {
    entries.push(...(await clusterEntries(location.child(name))));
  }
  return entries.sort(byAge);
}

/** Returns the folders of a destination that may be those of clusters. */
export function clusterFolderNames(folders: readonly string[]): string[] {
  return folders.filter((name) => isPlainName(name) && !NAME_PATTERN.test(name));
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

/** Stores answer 403 or 404 for a missing file, so only the listing tells that a manifest is missing. */
async function entryOf(parent: BackupFolder, name: string): Promise<CatalogEntry> {
  const place = { name, folder: parent.child(name), parent: parent.location };
  const read = (): Promise<CatalogEntry> =>
    readManifest(place.folder).then(
      (manifest) => ({ ...place, state: 'complete', manifest }),
      (error: unknown) => ({ ...place, ...unreadable(error) }),
    );
  const entry = await read();
  if (isComplete(entry)) return entry;
  try {
    const { files } = await place.folder.list();
    if (!files.includes(MANIFEST_FILE)) return { ...place, state: 'incomplete' };
  } catch (error) {
    return { ...place, ...unreadable(error) };
  }
  // The backup may have been completed since the first read.
  return read();
}

/** @throws `cause` if the storage has failed, which says nothing about one backup. */
function unreadable(cause: unknown) {
  const state = { state: 'unreadable', problem: messageOf(cause) } as const;
  if (!isAccessFailure(cause)) return state;
  if (reasonOf(cause) !== 'AccessDenied') throw cause;
  return { ...state, denial: new BackupError('AccessDenied', state.problem, { cause }) };
}

function byAge(a: CatalogEntry, b: CatalogEntry): number {
  return startMs(a) - startMs(b) || (a.name < b.name ? -1 : 1);
}

/** The manifest tells apart backups that began within the same second. */
function startMs(entry: CatalogEntry): number {
  const startedAt = entry.state === 'complete' ? entry.manifest.startedAt : undefined;
  return startedAt === undefined ? timeInName(entry.name) + 999 : Date.parse(startedAt);
}
