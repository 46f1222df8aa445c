import { Lineage } from './ids.ts';

/**
 * The lineage of a group as the path of its resets (operator notes call it history; braft has no such
 * thing): `ROOT` at the first start, and behind it one segment for each reset. `.LEAF` is a planned
 * reset, LEAF the hash of its plan; `~LEAF` a plain reset_peers, LEAF drawn from its voters. So
 * any two disks tell from their paths alone which history came out of which, without a list of
 * terms and indexes that would have to be carried along (Chronicle of Couchbase compares ids the
 * same way; the path adds who descends from whom).
 */

/** A path that grows longer than this is refused: a group has been reset some sixty times by then. */
export const LINEAGE_LENGTH_MAX = 1_024;

const PLANNED = '.';
const PLAIN = '~';

/** Of a plan, as it stands in a path. */
export const PLAN_HASH_PATTERN = /^[0-9a-f]{8,64}$/;

/** The history that a planned reset begins. */
export function afterPlan(before: string, planHash: string): Lineage {
  return Lineage(`${before}${PLANNED}${planHash}`);
}

/** The history that a plain reset_peers begins; `leaf` is the same on all that are given the same voters. */
export function afterPlainReset(before: Lineage, leaf: string): Lineage {
  return Lineage(`${before}${PLAIN}${leaf}`);
}

/** Whether `later` came out of `earlier` by one reset or more. */
export function descendsFrom(later: string, earlier: string): boolean {
  return later.length > earlier.length && later.startsWith(earlier) && isSegment(later, earlier);
}

/**
 * Whether whoever holds `earlier` must stand back for `later`: a plan that a person approved has gone
 * on from exactly this history. A plain reset is an act on one server, which a healthy majority need
 * not follow.
 */
export function supersedes(later: string, earlier: string): boolean {
  return descendsFrom(later, earlier) && later[earlier.length] === PLANNED;
}

/** How often a group has been reset: one segment of the path for each. */
export function resetsOf(lineage: string): number {
  return lineage.split(/[.~]/).length - 1;
}

/** Where an answer comes from: cluster and history, each empty where it is not known. */
export type Origin = { readonly clusterId: string; readonly lineage: string };

/**
 * Whether `later` is the history of `earlier`, or came out of it: whoever has seen `earlier` loses
 * nothing there but what the resets in between gave up.
 */
export function continues(later: Origin, earlier: Origin): boolean {
  const { clusterId, lineage } = later;
  if (clusterId !== '' && earlier.clusterId !== '' && clusterId !== earlier.clusterId) return false;
  if (earlier.lineage === '' || earlier.lineage === lineage) return true;
  return descendsFrom(lineage, earlier.lineage);
}

function isSegment(later: string, earlier: string): boolean {
  const next = later[earlier.length];
  return earlier !== '' && (next === PLANNED || next === PLAIN);
}
