import type { DiskReport, LogPosition, SeenMember } from './inventory.ts';

/** A member whose disk was read whole, of the history that was lost. */
export type Readable = SeenMember & { readonly report: DiskReport };

/** Later in the order in which a log is more up to date (Raft §5.4.1). */
export function isBeyond(a: LogPosition, b: LogPosition): boolean {
  return a.term > b.term || (a.term === b.term && a.index > b.index);
}

/**
 * The one whose log is the longest; among equals the first. How much each knows to be committed is no
 * reason: it is forgotten at a restart, and the plan that a person approved would be another one.
 */
export function longest(members: readonly Readable[]): Readable | undefined {
  return [...members].sort(byLog)[0];
}

function byLog(a: Readable, b: Readable): number {
  if (isBeyond(a.report.lastLog, b.report.lastLog)) return -1;
  if (isBeyond(b.report.lastLog, a.report.lastLog)) return 1;
  return a.ordinal - b.ordinal;
}
