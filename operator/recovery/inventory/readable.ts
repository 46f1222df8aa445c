import type { DiskReport, LogPosition, ObservedMember } from './inventory.ts';

/** A member with an intact disk of the lost lineage. */
export type Readable = ObservedMember & { readonly report: DiskReport };

/** Whether a log that ends at `a` is more up to date than one that ends at `b` (Raft §5.4.1). */
export function isMoreUpToDate(a: LogPosition, b: LogPosition): boolean {
  return a.term > b.term || (a.term === b.term && a.index > b.index);
}

/**
 * Returns the member with the most up-to-date log; the lowest ordinal wins a tie. The commit index
 * is ignored, because a restart resets it and would then change an approved plan.
 */
export function mostUpToDate(members: readonly Readable[]): Readable | undefined {
  return [...members].sort(byLog)[0];
}

function byLog(a: Readable, b: Readable): number {
  if (isMoreUpToDate(a.report.lastLog, b.report.lastLog)) return -1;
  if (isMoreUpToDate(b.report.lastLog, a.report.lastLog)) return 1;
  return a.ordinal - b.ordinal;
}
