// Checks that the members form one group with one history, which one operator manages.
import { supersedes } from '../../../common/model/lineage-path.ts';
import { conflictText, openConflict } from '../../observation/group/history-conflict.ts';
import { lineageOf, lineageStarted } from '../../observation/group/lineage.ts';
import type { Observed } from '../../observation/observed.ts';
import { explained, finding, type Finding } from './finding.ts';

/** How long an operator waits before it takes the fence back from another operator. */
export const FENCE_RETRY_MS = 60_000;
/** A rival that has not taken the fence back in this time is gone. */
const RIVAL_GONE_MS = 2.5 * FENCE_RETRY_MS;

export function historyConflict(observed: Observed): readonly Finding[] {
  const conflict = openConflict(observed);
  if (conflict === undefined) return [];
  // New evidence changes the ID, and needs a new decision.
  return [explained('HistoryConflict', conflictText(observed, conflict), { subject: conflict.id })];
}

/** Finds a disk or a leader of another cluster or lineage. */
export function lineage(observed: Observed): readonly Finding[] {
  const { group, pods, status, name } = observed;
  const clusterId = status.clusterID ?? group?.clusterId;
  const known = [lineageOf(observed), lineageStarted(observed)].filter((one) => one !== undefined);
  const foreign = (own: string): boolean =>
    own !== '' && clusterId !== undefined && own !== clusterId;
  const isUnknownLineage = (own: string): boolean =>
    own !== '' &&
    known.length > 0 &&
    // A lineage that the active one has superseded is expected and is not an inconsistency.
    !known.some((expected) => own === expected || supersedes(expected, own));
  const mismatchedPod = pods.find(
    ({ report }) =>
      report !== undefined &&
      (foreign(report.clusterId) || (report.joined && isUnknownLineage(report.lineage))),
  );
  const groupMismatches =
    group !== undefined && (foreign(group.clusterId) || isUnknownLineage(group.lineage));
  if (mismatchedPod === undefined && !groupMismatches) return [];
  const subject = mismatchedPod === undefined ? 'the leader' : `${name}-${mismatchedPod.ordinal}`;
  const message =
    `${subject} does not belong to cluster ${clusterId ?? ''} or to its history (lineage). ` +
    'The operator makes no changes. Delete no volume, and inspect the member with atomic ' +
    'admin status';
  return [explained('LineageInconsistent', message)];
}

/** A recovery that keeps the group read-only is a problem of its own. */
export function readOnly({ group, recovery }: Observed): readonly Finding[] {
  if (group === undefined || recovery?.state === 'Verifying' || recovery?.state === 'ReadOnly')
    return [];
  return group.readOnly ? [finding('ReadOnly', 'the leader rejects writes in read-only mode')] : [];
}

/**
 * Returns `status.operators`, the installations that compete for the cluster. The one that has lost
 * the fence enters its name, and the other then adds its own, so that both write the same status.
 * They take the fence in turns, by which each knows that the other still runs.
 */
export function competingOperators(observed: Observed): readonly string[] | undefined {
  const { group, status, spec, facts, installation } = observed;
  if (group === undefined || spec.paused || installation === undefined) return undefined;
  const names = [...new Set([...(status.operators ?? []), installation])].sort();
  const hasRival = names.length > 1 && (facts.get('fenceHeld')?.heldMs ?? 0) < RIVAL_GONE_MS;
  return hasRival || hasLostFence(observed) ? names : undefined;
}

export function hasLostFence({ group, fence }: Observed): boolean {
  return group !== undefined && fence !== undefined && group.fence > fence;
}

export function operatorConflict(observed: Observed): readonly Finding[] {
  const names = competingOperators(observed) ?? [];
  if (names.length > 1) {
    return [
      finding('OperatorConflict', `the operators ${names.join(' and ')} manage this cluster`),
    ];
  }
  // An earlier instance of this installation, or an earlier release, gives no name.
  const isRecent = (observed.facts.get('fenceLost')?.heldMs ?? 0) < FENCE_RETRY_MS;
  return hasLostFence(observed) && isRecent
    ? [finding('OperatorConflict', 'another operator has claimed this cluster')]
    : [];
}
