import { MANIFEST_FILE, type BackupManifest } from '../../../proto/backup/manifest.ts';
import { messageOf } from '../../../proto/model/error.ts';
import { clusterEntries, timeInName, type CatalogEntry } from './catalog.ts';
import type { BackupFolder } from './store.ts';

/** An attempt without a manifest counts as killed if it began this long before the new backup. */
const ABANDONED_AFTER_MS = 24 * 60 * 60 * 1_000;

export type RetentionResult = {
  /** The name of the oldest complete backup that remains. Absent if the folder cannot be listed. */
  readonly oldestKept?: string;
  readonly warnings: readonly string[];
};

/**
 * Deletes all but `keep - 1` of the backups that precede the complete backup `name` and have its
 * cluster ID and group, and what killed attempts left behind. Newer backups are not touched, so
 * concurrent commands cannot delete each other's. Never rejects: a failure is a warning.
 */
export async function applyRetention(
  clusterFolder: BackupFolder,
  { name, keep }: { readonly name: string; readonly keep: number },
): Promise<RetentionResult> {
  const warnings: string[] = [];
  const isAbandoned = (other: string): boolean =>
    timeInName(other) < timeInName(name) - ABANDONED_AFTER_MS;
  let kept: CatalogEntry[] = [];
  try {
    const entries = await clusterEntries(clusterFolder);
    kept = backupsUpTo(name, entries);
    for (const entry of entries) {
      if (entry.state === 'unreadable') warnings.push(`retention skips a backup: ${entry.problem}`);
    }
    const last = entries.findLast(({ state }) => state === 'complete');
    if (last !== undefined && last.name !== name) {
      const found = `${last.folder.location} has a later time, so a restore would select it`;
      warnings.push(`${found}; if a clock was wrong, delete it`);
    }
    for (const { folder } of kept.slice(0, -keep)) {
      // The manifest goes first, so that a partly deleted backup never looks complete.
      await folder.deleteFile(MANIFEST_FILE);
      kept.shift();
      await deleteFolder(folder);
    }
    for (const entry of entries) {
      if (entry.state === 'incomplete' && isAbandoned(entry.name)) await deleteFolder(entry.folder);
    }
    await clusterFolder.abortUploads(isAbandoned);
  } catch (error) {
    warnings.unshift(`the backup is complete, but the cleanup failed: ${messageOf(error)}`);
  }
  const [oldest] = kept;
  return { warnings, ...(oldest !== undefined && { oldestKept: oldest.name }) };
}

/** Returns the backup `name` and the older complete ones of the same source, oldest first. */
function backupsUpTo(name: string, entries: readonly CatalogEntry[]): CatalogEntry[] {
  const position = entries.findIndex((entry) => entry.name === name);
  const newest = entries[position];
  if (newest?.state !== 'complete') {
    throw new Error(`the storage does not list ${name} yet, so nothing was deleted`);
  }
  return entries
    .slice(0, position + 1)
    .filter((entry) => entry.state === 'complete' && isSameSource(entry.manifest, newest.manifest));
}

function isSameSource(a: BackupManifest, b: BackupManifest): boolean {
  return a.clusterId !== undefined && a.clusterId === b.clusterId && a.group === b.group;
}

async function deleteFolder(folder: BackupFolder): Promise<void> {
  const { files } = await folder.list();
  // It was completed or copied here after the listing.
  if (files.includes(MANIFEST_FILE)) return;
  for (const file of files) await folder.deleteFile(file);
  await folder.deleteIfEmpty();
}
