import { createHash } from 'node:crypto';
import { resetsOf, supersedes } from '../../client/index.ts';
import type { RecoveryState } from '../api/atomic-cluster-recovery.ts';
import type { Observed } from './observed.ts';

/** The history that the plan of a recovery begins is not certain to stay before this. */
const KEPT_IN = new Set<RecoveryState>(['Reopened', 'Rejoining', 'Completed']);
/** Clients are led to the history that the plan begins, whether or not anybody serves it yet. */
const LED_TO_NEW_IN = new Set<RecoveryState>([
  ...(['Fencing', 'SafetyCopy', 'Resetting', 'Verifying', 'ReadOnly'] as const),
  ...KEPT_IN,
]);

/**
 * The history that the cluster is known by. A group that a planned reset has led on is followed once
 * the plan can no longer be taken back, also when nobody is left to lead it: the next recovery goes on
 * from its disks. A plain reset_peers never is.
 */
export function lineageOf(observed: Observed): string | undefined {
  const { group, recovery } = observed;
  const known = notedLineage(observed) ?? group?.lineage ?? lineageOnDisks(observed);
  if (known === undefined || (recovery !== undefined && !KEPT_IN.has(recovery.state))) return known;
  return newest([known, group?.lineage, recovery?.newLineage]);
}

/**
 * The history that the plan of a recovery begins. What was taken back is nobody's any more: a disk that
 * still holds it was thought to be gone.
 */
export function lineageBegun({ recovery }: Observed): string | undefined {
  return recovery?.state === 'RolledBack' ? undefined : recovery?.newLineage;
}

/**
 * What was seen, without a group that the history in force has gone on from. A majority that was cut off
 * during a recovery can come back while nobody of the new history answers. What it says of members and
 * disks is void: it would have those of the new history removed.
 */
export function withoutOutlived<Looked extends Omit<Observed, 'facts' | 'recovery'>>(
  looked: Looked,
  recovery: Observed['recovery'],
): Looked {
  const { group } = looked;
  const inForce = lineageOf({ ...looked, recovery, facts: new Map() });
  if (group === undefined || inForce === undefined) return looked;
  return supersedes(inForce, group.lineage) ? { ...looked, group: undefined } : looked;
}

/**
 * What the status says, unless that history was taken back since. Disks that are in it have begun it once
 * more: the same plan can be made again.
 */
function notedLineage({ status, recovery, pods }: Observed): string | undefined {
  const noted = status.lineage?.id;
  if (recovery?.state !== 'RolledBack' || noted !== recovery.newLineage) return noted;
  const seen = pods.map(({ report }) => report?.lineage);
  return seen.includes(recovery.lineage) && !seen.includes(noted) ? recovery.lineage : noted;
}

/** The newest history on the disks of the cluster, which tell it when the status was lost. */
function lineageOnDisks(observed: Observed): string | undefined {
  const clusterId = clusterIdOf(observed);
  return newest(
    observed.pods
      .flatMap(({ report }) => report ?? [])
      .filter((report) => report.clusterId === clusterId && report.voters.length > 0)
      .map(({ lineage }) => lineage),
  );
}

/** Of those that the first one has led to, the last. */
function newest(lineages: readonly (string | undefined)[]): string | undefined {
  return lineages.reduce(
    (best, one) =>
      best === undefined || (one !== undefined && supersedes(one, best)) ? one : best,
    undefined,
  );
}

/** The id of the group; its volumes tell it when the status was lost, unless they are of several. */
export function clusterIdOf({ status, group, claims, statefulSet }: Observed): string | undefined {
  const known = status.clusterID ?? group?.clusterId;
  if (known !== undefined || statefulSet === undefined) return known;
  const [marked, ...others] = new Set(claims.flatMap(({ clusterId }) => clusterId ?? []));
  return others.length === 0 ? marked : undefined;
}

/**
 * The history whose members clients are led to; undefined before the first reset, when there is only
 * one. While a recovery is under way that is the new one: members of the old are served no more.
 */
export function lineageServed(observed: Observed): string | undefined {
  const { recovery } = observed;
  if (recovery?.newLineage !== undefined && LED_TO_NEW_IN.has(recovery.state)) {
    return recovery.newLineage;
  }
  const known = lineageOf(observed);
  return known === undefined || resetsOf(known) === 0 ? undefined : known;
}

/** A lineage as the value of a label, which may not be as long as a path. */
export function lineageLabel(lineage: string): string {
  return createHash('sha256').update(lineage).digest('hex').slice(0, 16);
}
