import { MANIFEST_FILE, type BackupManifest } from '../../common/backup/manifest.ts';
import {
  keptOf,
  ON_DEMAND_KEPT,
  type Kept,
  type Retention,
} from '../../common/backup/retention.ts';
import { messageOf } from '../../common/model/error.ts';
import { clusterEntries, isComplete, timeInName, type CompleteEntry } from './catalog.ts';
import { abandonedAmong, continuedBeside, haveDiverged, precedes } from './order.ts';
import type { BackupFolder } from './store.ts';

const HOUR_MS = 60 * 60 * 1_000;
const DAY_MS = 24 * HOUR_MS;
/** An attempt without a manifest counts as killed if it began this long before the new backup. */
const ABANDONED_AFTER_MS = DAY_MS;
/** The number of recoveries and accepted losses whose backups are exempt from retention. */
const CHOICES_KEPT = 8;

export type RetentionResult = {
  /** The earliest name among the complete backups that remain. Absent if the folder cannot be listed. */
  readonly oldestKept?: string;
  /** Absent in the same case. */
  readonly kept?: Kept;
  readonly warnings: readonly string[];
};

/**
 * Applies a retention to the complete backup `name` and its predecessors with the same cluster ID
 * and group, and deletes what killed attempts left behind. Newer backups are not touched, so
 * concurrent commands cannot delete each other's. Never rejects: a failure is a warning.
 */
export async function applyRetention(
  clusterFolder: BackupFolder,
  { name, ...retention }: Retention & { readonly name: string },
): Promise<RetentionResult> {
  const warnings: string[] = [];
  const isAbandoned = (other: string): boolean =>
    timeInName(other) < timeInName(name) - ABANDONED_AFTER_MS;
  let remaining = new Set<string>();
  try {
    const entries = await clusterEntries(clusterFolder);
    const { history, others, isDisputed } = partition(name, entries.filter(isComplete));
    remaining = new Set([...history, ...others].map((backup) => backup.name));
    const skipped = entries.filter((entry) => entry.state === 'unreadable');
    const last = skipped.at(-1);
    if (last !== undefined) {
      const which = skipped.length === 1 ? 'a backup' : `${skipped.length} backups, such as this`;
      warnings.push(`retention skips ${which}: ${last.problem}`);
    }
    const other = others.at(-1);
    if (other !== undefined && !isDisputed) {
      const found = `retention keeps ${other.folder.location}, which does not precede this backup`;
      warnings.push(`${found}; unless it is newer, move it away, so that no restore selects it`);
    }
    const expiring = isDisputed ? [] : expiredAmong(history, retention);
    for (const { folder, name: expired } of expiring) {
      // The manifest goes first, so that a partly deleted backup never looks complete.
      await folder.deleteFile(MANIFEST_FILE);
      remaining.delete(expired);
      await deleteFolder(folder);
    }
    for (const entry of entries) {
      if (entry.state === 'incomplete' && isAbandoned(entry.name)) await deleteFolder(entry.folder);
    }
    await clusterFolder.abortUploads(isAbandoned);
  } catch (error) {
    warnings.unshift(`the backup is complete, but the cleanup failed: ${messageOf(error)}`);
  }
  const [oldestKept] = [...remaining].sort();
  return {
    warnings,
    ...(oldestKept !== undefined && { oldestKept, kept: keptOf([...remaining]) }),
  };
}

/** Only periods with a backup count, so that an outage does not use up the history. */
function expiredAmong(
  history: readonly CompleteEntry[],
  { count, hourly = 0, daily = 0, onDemandNames = [] }: Retention,
): CompleteEntry[] {
  const lastOfEach = (periodMs: number, periods: number): CompleteEntry[] => {
    const last = new Map(history.map((one) => [Math.floor(timeInName(one.name) / periodMs), one]));
    return [...last.values()].reverse().slice(0, periods);
  };
  const isOnDemand = ({ name, manifest }: CompleteEntry): boolean =>
    manifest.onDemand === true || onDemandNames.includes(name);
  const selected = new Set([
    ...history.slice(-count),
    ...history.filter((one) => !isOnDemand(one)).slice(-count),
    ...history.filter(isOnDemand).slice(-ON_DEMAND_KEPT),
    ...lastOfEach(HOUR_MS, hourly),
    ...lastOfEach(DAY_MS, daily),
  ]);
  const exempt = history
    .flatMap(({ name, manifest: { choice } }) => (choice ? [[name, ...choice.keeps]] : []))
    .slice(-CHOICES_KEPT)
    .flat();
  return history.filter((one) => !selected.has(one) && !exempt.includes(one.name));
}

type Partition = {
  /** The backups that were given up, then the new backup's predecessors, oldest first, and itself. */
  readonly history: CompleteEntry[];
  readonly others: CompleteEntry[];
  /** The group has lost writes, and no history is chosen yet. */
  readonly isDisputed: boolean;
};

/** Splits the backups that have the same source as the new backup `name`. */
function partition(name: string, backups: readonly CompleteEntry[]): Partition {
  const newest = backups.find((backup) => backup.name === name);
  if (newest === undefined) {
    throw new Error(`the storage does not list ${name} yet, so nothing was deleted`);
  }
  const siblings = backups.filter(
    (backup) => backup !== newest && isSameSource(backup.manifest, newest.manifest),
  );
  const abandoned = abandonedAmong(backups);
  const isGivenUp = (backup: CompleteEntry): boolean =>
    abandoned.has(backup.name) ||
    (backup.manifest.provisional === true && !precedes(backup, newest));
  const givenUp = siblings.filter(isGivenUp);
  const older = siblings.filter((backup) => !isGivenUp(backup) && precedes(backup, newest));
  const others = siblings.filter((backup) => !isGivenUp(backup) && !precedes(backup, newest));
  return {
    history: [...givenUp, ...older.sort((a, b) => (precedes(a, b) ? -1 : 1)), newest],
    others,
    isDisputed:
      newest.manifest.lacks !== undefined ||
      continuedBeside(newest, backups).length > 0 ||
      others.some((other) => haveDiverged(other, newest)),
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
