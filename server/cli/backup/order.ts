// Orders backups by ancestry, lineage and log position. The order is partial: of two groups that
// are unrelated or have diverged, neither has the newer backup.
import type { Ancestor, BackupSource } from '../../../common/backup/manifest.ts';
import { descendsFrom } from '../../../common/model/lineage-path.ts';

type Backup = { readonly name: string; readonly manifest: BackupSource['description'] };

/** Returns the state that a backup holds, as its descendants record it. */
export function positionOf(backup: BackupSource['description']): Ancestor {
  const { clusterId = '', group, lineage = '', lastIncludedIndex: index } = backup;
  return { clusterId, group, lineage, index };
}

/** Returns whether `later` replaces `earlier`. */
export function precedes(earlier: Backup, later: Backup): boolean {
  const [a, b] = [earlier.manifest, later.manifest];
  const [from, to] = [positionOf(a), positionOf(b)];
  if (historyOf(from) === historyOf(to)) {
    const order =
      a.lastIncludedTerm - b.lastIncludedTerm || from.index - to.index || timeBetween(b, a);
    return order === 0 ? earlier.name < later.name : order < 0;
  }
  if (leadsTo(from, to)) {
    // The earlier lineage has continued if its recovery was rolled back, or missed a majority.
    const hasContinued = from.index > to.index && timeBetween(b, a) > 0;
    return !hasContinued;
  }
  return b.ancestors?.some((ancestor) => leadsTo(from, ancestor)) ?? false;
}

/** Returns the backups that no other replaces. There are several unless one is the newest. */
export function latestAmong<T extends Backup>(backups: readonly T[]): T[] {
  const histories = Map.groupBy(backups, ({ manifest }) => historyOf(positionOf(manifest)));
  const ends = [...histories.values()].map((history) =>
    history.reduce((a, b) => (precedes(a, b) ? b : a)),
  );
  const latest = ends.filter((end) => !ends.some((other) => other !== end && precedes(end, other)));
  // Only altered manifests can be each other's ancestors.
  return latest.length > 0 ? latest : ends;
}

/** Returns whether one group has reached `to` from `from`, by writes or by recoveries. */
function leadsTo(from: Ancestor, to: Ancestor): boolean {
  if (from.clusterId !== to.clusterId || from.group !== to.group) return false;
  return from.lineage === to.lineage
    ? from.index <= to.index
    : descendsFrom(to.lineage, from.lineage);
}

function historyOf({ clusterId, group, lineage }: Ancestor): string {
  return JSON.stringify([clusterId, group, lineage]);
}

/** Returns the milliseconds from the start of one backup to that of another, or 0 if unknown. */
function timeBetween(from: Backup['manifest'], to: Backup['manifest']): number {
  if (from.startedAt === undefined || to.startedAt === undefined) return 0;
  return Date.parse(to.startedAt) - Date.parse(from.startedAt);
}
