import type { RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';
import { conditionOf } from '../../api/condition.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import { cheaperWays } from '../../recovery/plan/lossless-alternatives.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import { isBegun, isFinal } from '../../recovery/phases/step-of.ts';
import { durationText, pairsText, tableText, wrapped, type Column } from '../render/text.ts';
import { isApproved, messageOf, stateOf } from './find-recovery.ts';
import { nextSteps, type Place } from './next-steps.ts';
import { offerRows, planRows } from './plan-text.ts';

const COLUMNS: readonly Column<RecoveryReplica>[] = [
  { name: 'MEMBER', cell: ({ name }) => name },
  { name: 'DISK', cell: ({ state }) => state },
  { name: 'TERM', cell: ({ lastLog }) => lastLog?.term, right: true },
  { name: 'LAST INDEX', cell: ({ lastLog }) => lastLog?.index, right: true },
  { name: 'COMMITTED', cell: ({ commitIndex }) => commitIndex, right: true },
  { name: 'REASON', cell: ({ reason }) => (reason === '' ? undefined : reason) },
];

/**
 * Formats a recovery for a reader who is new to recoveries: lossless alternatives first, then the
 * plan and its risks, then the next steps. With `disks`, the disk inventory is included.
 */
export function recoveryText(
  recovery: RecoveryObject,
  cluster: AtomicClusterObject,
  { disks, ...place }: Place & { readonly disks: boolean },
): string {
  const { replicas = [] } = recovery.status ?? {};
  const sections: readonly (readonly [string, readonly string[]])[] = [
    ['Disks:', disks && replicas.length > 0 ? tableText(COLUMNS, replicas) : []],
    ['Try these first (no data loss):', isOpen(recovery) ? waysOf(recovery, cluster) : []],
    planSection(recovery, place),
    ['Next steps:', haltLines(cluster, place) ?? endLines(recovery, cluster, place)],
  ];
  return [
    ...headLines(recovery, place),
    ...sections
      .filter(([, lines]) => lines.length > 0)
      .flatMap(([title, lines]) => ['', title, ...lines.map((line) => `  ${line}`)]),
  ].join('\n');
}

/** Returns how to resume a paused or hibernating cluster, or undefined if it is active. */
function haltLines(
  { metadata: { name }, spec }: AtomicClusterObject,
  { where }: Place,
): readonly string[] | undefined {
  const { paused = false, hibernate = false } = spec ?? {};
  if (!paused && !hibernate) return undefined;
  const [why, remedy] = paused
    ? ['the operator is paused', 'resume']
    : ['the cluster is hibernating', 'wake'];
  return [
    `${why}, so the recovery cannot continue; first run:`,
    `  kubectl atomic ${remedy} ${name} ${where}`,
  ];
}

/** Returns the next steps. A finished recovery has some only if the cluster is not available. */
function endLines(
  recovery: RecoveryObject,
  { metadata: { name }, status }: AtomicClusterObject,
  place: Place,
): readonly string[] {
  if (!isFinal(stateOf(recovery))) return stepLines(recovery, place);
  const available = conditionOf(status, 'Available')?.status;
  if (available === 'True') return [];
  const steps = stepLines(recovery, place);
  if (available === undefined || steps.length > 0) return steps;
  return [
    'the cluster has no leader; to find out why:',
    `  kubectl atomic explain ${name} ${place.where}`,
  ];
}

/** Whether the recovery is neither approved nor finished, so all options are still available. */
function isOpen(recovery: RecoveryObject): boolean {
  const state = stateOf(recovery);
  return !isApproved(recovery) && !isBegun(state) && !isFinal(state);
}

function headLines(recovery: RecoveryObject, { nowMs }: Place): readonly string[] {
  const { metadata, spec, status } = recovery;
  const cluster = `${metadata.namespace ?? ''}/${spec?.clusterName ?? ''}`;
  const lacks = isOpen(recovery) ? lackOf(recovery) : undefined;
  if (lacks !== undefined) {
    return [
      `${cluster} has lost its majority and needs your decision; nothing has been changed yet`,
      ...lacks,
    ];
  }
  const { since } = status ?? {};
  const age = since === undefined ? '' : `, for ${durationText(nowMs - Date.parse(since))}`;
  return [
    `${cluster}: ${metadata.name} is ${stateOf(recovery)}${age}`,
    ...wrapped(messageOf(recovery)),
  ];
}

/** If the recovery needs a decision, returns extra heading lines; otherwise undefined. */
function lackOf(recovery: RecoveryObject): readonly string[] | undefined {
  const { message, replicas = [] } = recovery.status ?? {};
  if (stateOf(recovery) === 'Planned') return [];
  const isUnread = stateOf(recovery) === 'Incomplete' && messageOf(recovery) !== message;
  if (!isUnread || !replicas.some(({ state }) => state === 'Read')) return undefined;
  return ['there is no plan yet: a member that may hold newer data could not be read'];
}

function waysOf({ status }: RecoveryObject, cluster: AtomicClusterObject): readonly string[] {
  const { plan, replicas = [] } = status ?? {};
  const voters = (cluster.status?.members ?? []).filter(({ votes }) => votes);
  const ways =
    plan?.losslessAlternatives ?? cheaperWays(replicas, new Set(voters.map(({ name }) => name)));
  if (ways.length === 0) return [];
  const end = 'the cluster recovers automatically as soon as a majority is back';
  return [...ways, end].flatMap((way) =>
    wrapped(way).map((line, at) => `${at === 0 ? '-' : ' '} ${line}`),
  );
}

function planSection(
  recovery: RecoveryObject,
  { nowMs }: Place,
): readonly [string, readonly string[]] {
  const { plan } = recovery.status ?? {};
  if (plan === undefined) return ['', []];
  const rows = planRows(plan, nowMs);
  if (isOpen(recovery)) {
    return ['Otherwise, the recovery plan:', pairsText([...rows, ...offerRows(plan)])];
  }
  return [`Plan ${plan.hash}:`, pairsText(rows)];
}

/** Formats the next steps, with each command on its own line so that it can be copied. */
export function stepLines(recovery: RecoveryObject, place: Place): readonly string[] {
  return nextSteps(recovery, place).flatMap(({ what, command }) => [`${what}:`, `  ${command}`]);
}
