// Decides which backup of a destination a restore uses, and whether there is any.
import * as z from 'zod';
import {
  MANIFEST_FILE,
  type BackupManifest,
  type BackupSource,
} from '../../common/backup/manifest.ts';
import { messageOf } from '../../common/model/error.ts';
import { BackupError, isAccessFailure } from './backup-error.ts';
import { verifyBackup } from './backup.ts';
import {
  clusterFolderNames,
  isComplete,
  listEntries,
  timeInName,
  type CatalogEntry,
  type CompleteEntry,
} from './catalog.ts';
import { abandonedAmong, latestAmong } from './order.ts';
import type { BackupFolder } from './store.ts';

const CANDIDATES_SHOWN_MAX = 5;

/** A backup whose files have been verified. */
export type FoundBackup = {
  readonly folder: BackupFolder;
  readonly manifest: BackupManifest;
  /** About backups that were passed over. */
  readonly warnings: readonly string[];
};

/** `text` completes "The destination holds". `newest` is the location of the newest backup. */
export type DestinationContent = { readonly text: string; readonly newest?: string };

/**
 * Verifies the backup at `location` or, if that is a destination or the folder of a cluster, the
 * newest one. It never falls back to an older backup, because that would lose writes without consent.
 *
 * @throws BackupError NotFound if there is no backup; Corrupt, naming the next older backup;
 * Ambiguous if there are backups of unrelated or diverged groups; Failed for an older data format.
 */
export async function findBackup(location: BackupFolder): Promise<FoundBackup> {
  const { files } = await location.list();
  const entries = await listEntries(location);
  if (files.includes(MANIFEST_FILE)) return onlyBackup(location, entries);
  const found = await verifyNewest(location, entries);
  if (found === undefined) throw noBackup(location, files);
  return found;
}

/**
 * Verifies the backup that a selector names: `latest`, the name of its folder, or a time in RFC 3339
 * for the newest of those that had begun by then.
 *
 * @throws BackupError as `findBackup`.
 */
export async function selectBackup(location: BackupFolder, selector: string): Promise<FoundBackup> {
  if (selector === 'latest') return findBackup(location);
  const isTime = z.iso.datetime({ offset: true }).safeParse(selector).success;
  const entries = await listEntries(location);
  const selected = entries.filter(({ name }) =>
    isTime ? timeInName(name) <= Date.parse(selector) : name === selector,
  );
  const named = isTime ? undefined : selected[0];
  const found = await (named ? findBackup(named.folder) : verifyNewest(location, selected));
  if (found !== undefined) return found;
  const problem = `holds no complete backup ${isTime ? 'that began by' : 'named'} ${selector}`;
  const remedy = 'give latest, a time such as 2026-03-14T10:00:00Z, or the last part of a location';
  const present = locationsOf(entries.filter(isComplete)) || 'none';
  const text = `${location.location} ${problem}; ${remedy} (it has ${present})`;
  throw new BackupError('NotFound', text);
}

/** Returns undefined if the entries include no backup. */
async function verifyNewest(
  location: BackupFolder,
  entries: readonly CatalogEntry[],
): Promise<FoundBackup | undefined> {
  const backups = entries.filter(isComplete);
  const [newest, ...rivals] = latestAmong(backups);
  if (newest !== undefined && rivals.length > 0) throw ambiguous(location, [newest, ...rivals]);
  const corrupt = (problem: string, older: readonly CompleteEntry[]): BackupError =>
    new BackupError('Corrupt', `${problem}; ${olderHint(location, older)}`);
  const problem = unreadableNewest(entries, newest);
  if (problem !== undefined) throw corrupt(problem, backups);
  if (newest === undefined) return undefined;
  const warnings = await warningsAbout(entries, newest);
  const manifest = await verifyBackup(newest.folder).catch((cause: unknown) => {
    if (isAccessFailure(cause)) throw cause;
    const others = backups.filter((backup) => backup !== newest);
    throw corrupt(messageOf(cause), others);
  });
  return { folder: newest.folder, manifest, warnings };
}

/**
 * Describes what earlier clusters have left in a destination, or returns undefined if it is empty.
 * An unfinished backup counts, because it shows that a cluster has served. Other files do not.
 *
 * @throws BackupError if the destination cannot be read.
 */
export async function describeContent(
  destination: BackupFolder,
): Promise<DestinationContent | undefined> {
  const entries = await listEntries(destination);
  const latest = latestAmong(entries.filter(isComplete));
  const [newest, ...rivals] = latest;
  if (rivals.length > 0) {
    return { text: `backups of several earlier clusters: ${locationsOf(latest)}` };
  }
  const problem = unreadableNewest(entries, newest);
  if (problem !== undefined) return { text: `a corrupt backup of an earlier cluster: ${problem}` };
  if (newest !== undefined) {
    const { location } = newest.folder;
    return { text: `backups of an earlier cluster; the newest is ${location}`, newest: location };
  }
  const unfinished = await lastWithFiles(entries);
  if (unfinished !== undefined) {
    return { text: `an incomplete backup of an earlier cluster: ${unfinished.folder.location}` };
  }
  // Backups that were made with --to, or copied here.
  const children = clusterFolderNames((await destination.list()).folders);
  for (const folder of [destination, ...children.map((name) => destination.child(name))]) {
    const { files } = await folder.list();
    if (files.includes(MANIFEST_FILE)) return { text: `the backup ${folder.location}` };
  }
  return undefined;
}

/**
 * Returns a warning if other clusters have backups that a new one does not replace. It skips the
 * cluster's own folder, which retention reads and reports. Never rejects: a failure is a warning.
 */
export async function rivalWarning(
  destination: BackupFolder,
  manifest: BackupSource['description'],
  earlier: readonly CompleteEntry[],
): Promise<string | undefined> {
  try {
    const others = (await listEntries(destination, manifest.clusterId)).filter(isComplete);
    const latest = latestAmong([
      ...others,
      { name: '', manifest: { ...manifest, provisional: false } },
    ]);
    const abandoned = abandonedAmong(earlier);
    const rivals = others.filter((one) => latest.includes(one) && !abandoned.has(one.name));
    if (rivals.length === 0) return undefined;
    const found = `this backup does not replace those of other clusters (${locationsOf(rivals)})`;
    return `${found}, so a restore may fail or select them: move their folders out of ${destination.location}`;
  } catch (error) {
    return `cannot search for the backups of other clusters: ${messageOf(error)}`;
  }
}

/** A backup whose folder has since become a destination must not hide the backups in it. */
async function onlyBackup(
  folder: BackupFolder,
  entries: readonly CatalogEntry[],
): Promise<FoundBackup> {
  const other = entries.findLast(({ state }) => state !== 'incomplete');
  if (other === undefined) return { folder, manifest: await verifyBackup(folder), warnings: [] };
  throw new BackupError(
    'Ambiguous',
    `${folder.location} is a backup, but also holds others, such as ${other.folder.location}; ` +
      `move its own ${MANIFEST_FILE} and data files to another location`,
  );
}

/**
 * Returns the problem of a corrupt manifest that may be that of the newest backup, if any.
 *
 * @throws BackupError AccessDenied if the storage withholds such a manifest.
 */
function unreadableNewest(
  entries: readonly CatalogEntry[],
  newest: CompleteEntry | undefined,
): string | undefined {
  const backups = entries.filter(isComplete);
  const found = entries
    .filter((entry) => entry.state === 'unreadable')
    .findLast((entry) => !isSuperseded(entry, newest, backups));
  if (found?.denial !== undefined) throw found.denial;
  return found?.problem;
}

/**
 * Without its manifest, only the time in its name can tell the age of a backup. That is trusted only
 * in the folders of the newest backup's cluster and of its ancestors, and for a backup that was given up.
 */
function isSuperseded(
  unreadable: CatalogEntry,
  newest: CompleteEntry | undefined,
  backups: readonly CompleteEntry[],
): boolean {
  if (newest === undefined || timeInName(unreadable.name) >= timeInName(newest.name)) return false;
  const { ancestors = [] } = newest.manifest;
  return (
    abandonedAmong(backups).has(unreadable.name) ||
    backups.some(({ parent }) => parent === unreadable.parent) ||
    ancestors.some(({ clusterId }) => unreadable.parent.endsWith(`/${clusterId}`))
  );
}

/** `entries` are sorted by time. */
async function warningsAbout(
  entries: readonly CatalogEntry[],
  newest: CompleteEntry,
): Promise<string[]> {
  const warnings: string[] = [];
  const later = entries.slice(entries.indexOf(newest) + 1);
  const incomplete = await lastWithFiles(later.filter(({ state }) => state === 'incomplete'));
  if (incomplete !== undefined) {
    const { location } = incomplete.folder;
    warnings.push(`${location} is newer, but was skipped because it has no ${MANIFEST_FILE}`);
  }
  // A raised backup has the time of its source, but a later name.
  const misdated = later.filter(isComplete).findLast(({ name }) => name > newest.name);
  if (misdated?.manifest.provisional === true) {
    const found = `${misdated.folder.location} is newer`;
    warnings.push(`${found}, but was skipped because its recovery had not reopened writes`);
  } else if (misdated !== undefined) {
    const found = `${misdated.folder.location} has a later time but an earlier state`;
    warnings.push(`${found}, so it was skipped: a clock was wrong, or the group lost writes`);
  }
  const unreadable = entries.findLast(({ state }) => state === 'unreadable');
  if (unreadable !== undefined) {
    const found = `${unreadable.folder.location} has an unreadable manifest`;
    warnings.push(`${found}, and was skipped because its name has an earlier time`);
  }
  return warnings;
}

/** A failed attempt may leave an empty folder, which was never a backup. */
async function lastWithFiles(entries: readonly CatalogEntry[]): Promise<CatalogEntry | undefined> {
  for (const entry of entries.toReversed()) {
    if ((await entry.folder.list()).files.length > 0) return entry;
  }
  return undefined;
}

function olderHint({ location }: BackupFolder, older: readonly CompleteEntry[]): string {
  if (older.length === 0) return `${location} holds no older one`;
  const remedy = 'to accept the loss of later writes, restore it by its location';
  const next = `the next older one is ${locationsOf(latestAmong(older))}`;
  return `${next}: ${remedy}, or move the corrupt backup out of ${location}`;
}

function ambiguous({ location }: BackupFolder, latest: readonly CompleteEntry[]): BackupError {
  return new BackupError(
    'Ambiguous',
    `${location} holds backups of groups that are unrelated or have diverged, so none is the ` +
      `newest: ${locationsOf(latest)}; restore one by its location, or move the backups that you ` +
      `do not want out of ${location}`,
  );
}

function locationsOf(backups: readonly CompleteEntry[]): string {
  const shown = backups.slice(-CANDIDATES_SHOWN_MAX).map(({ folder }) => folder.location);
  const more = backups.length - shown.length;
  return `${shown.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

function noBackup({ location }: BackupFolder, files: readonly string[]): BackupError {
  const problem =
    files.length === 0
      ? 'holds no complete backup'
      : `has no ${MANIFEST_FILE}: it is not a backup, or the backup is incomplete`;
  const remedy = 'give the location of a backup, or of the folder with the backups of a cluster';
  return new BackupError('NotFound', `${location} ${problem}; ${remedy}`);
}
