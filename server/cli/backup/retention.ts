import { MANIFEST_FILE, type BackupManifest } from '../../../proto/backup/manifest.ts';
import { messageOf } from '../../../proto/model/error.ts';
import { clusterEntries, isComplete, timeInName, type CompleteEntry } from './catalog.ts';
import { precedes } from './order.ts';
import type { BackupFolder } from './store.ts';

/** An attempt without a manifest counts as killed if it began this long before the new backup. */
const ABANDONED_AFTER_MS = 24 * 60 * 60 * 1_000;

export type RetentionResult = {
  /** The earliest name among the complete backups that remain. Absent if the folder cannot be listed. */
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
  let kept: CompleteEntry[] = [];
  let others: CompleteEntry[] = [];
  try {
    const entries = await clusterEntries(clusterFolder);
    ({ kept, others } = partition(name, entries.filter(isComplete)));
    for (const entry of entries) {
      if (entry.state === 'unreadable') warnings.push(`retention skips a backup: ${entry.problem}`);
    }
    const other = others.at(-1);
    if (other !== undefined) {
      const found = `retention keeps ${other.folder.location}, which does not precede this backup`;
      warnings.push(`${found}; unless it is newer, move it away, so that no restore selects it`);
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
  const [oldestKept] = [...kept, ...others].map((backup) => backup.name).sort();
  return { warnings, ...(oldestKept !== undefined && { oldestKept }) };
}

/** Splits the backups of one source into `name` with its predecessors, oldest first, and the rest. */
function partition(
  name: string,
  backups: readonly CompleteEntry[],
): { readonly kept: CompleteEntry[]; readonly others: CompleteEntry[] } {
  const newest = backups.find((backup) => backup.name === name);
  if (newest === undefined) {
    throw new Error(`the storage does not list ${name} yet, so nothing was deleted`);
  }
  const siblings = backups.filter(
    (backup) => backup !== newest && isSameSource(backup.manifest, newest.manifest),
  );
  const older = siblings.filter((backup) => precedes(backup, newest));
  return {
    kept: [...older.sort((a, b) => (precedes(a, b) ? -1 : 1)), newest],
    others: siblings.filter((backup) => !precedes(backup, newest)),
  };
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
