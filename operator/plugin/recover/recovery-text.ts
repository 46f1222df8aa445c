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
  { name: 'LOG END', cell: ({ lastLog }) => lastLog?.index, right: true },
  { name: 'COMMITTED', cell: ({ commitIndex }) => commitIndex, right: true },
  { name: 'WHY', cell: ({ reason }) => (reason === '' ? undefined : reason) },
];

/**
 * A recovery for somebody who has never seen one: what loses nothing comes first, then what would be
 * done and what that costs, and last what to do next. With `disks`, also what it was made of.
 */
export function recoveryText(
  recovery: RecoveryObject,
  cluster: AtomicClusterObject,
  { disks, ...place }: Place & { readonly disks: boolean },
): string {
  const { replicas = [] } = recovery.status ?? {};
  const sections: readonly (readonly [string, readonly string[]])[] = [
    ['what the disks held', disks && replicas.length > 0 ? tableText(COLUMNS, replicas) : []],
    ['try this first: it loses nothing', isOpen(recovery) ? waysOf(recovery, cluster) : []],
    planSection(recovery, place),
    ['what you do next', haltLines(cluster, place) ?? endLines(recovery, cluster, place)],
  ];
  return [
    ...headLines(recovery, place),
    ...sections
      .filter(([, lines]) => lines.length > 0)
      .flatMap(([title, lines]) => ['', title, ...lines.map((line) => `  ${line}`)]),
  ].join('\n');
}

/** An operator that may do nothing carries nothing out, whatever a person says. */
function haltLines(
  { metadata: { name }, spec }: AtomicClusterObject,
  { where }: Place,
): readonly string[] | undefined {
  const { paused = false, hibernate = false } = spec ?? {};
  if (!paused && !hibernate) return undefined;
  const [why, remedy] = paused
    ? ['the operator is paused', 'resume']
    : ['the group sleeps', 'wake'];
  return [`${why}, and nothing goes on; first:`, `  kubectl atomic ${remedy} ${name} ${where}`];
}

/** After the end of a recovery only a group without a leader needs anybody. */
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
    'nobody leads the group now; see why:',
    `  kubectl atomic explain ${name} ${place.where}`,
  ];
}

/** Nothing was decided, so that everything is still to be had. */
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
      `${cluster} has lost its majority and waits for you; nothing was changed so far`,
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

/** What a plan lacks that only a person can give; undefined when it is something else. */
function lackOf(recovery: RecoveryObject): readonly string[] | undefined {
  const { message, replicas = [] } = recovery.status ?? {};
  if (stateOf(recovery) === 'Planned') return [];
  const isUnread = stateOf(recovery) === 'Incomplete' && messageOf(recovery) !== message;
  if (!isUnread || !replicas.some(({ state }) => state === 'Read')) return undefined;
  return ['there is no plan yet: a member that may hold more could not be read'];
}

function waysOf({ status }: RecoveryObject, cluster: AtomicClusterObject): readonly string[] {
  const { plan, replicas = [] } = status ?? {};
  const voters = (cluster.status?.members ?? []).filter(({ votes }) => votes);
  const ways =
    plan?.losslessAlternatives ?? cheaperWays(replicas, new Set(voters.map(({ name }) => name)));
  if (ways.length === 0) return [];
  const end = 'as soon as a majority is there, the group goes on by itself';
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
    return ['if that does not help, a plan', pairsText([...rows, ...offerRows(plan)])];
  }
  return [`plan ${plan.hash}`, pairsText(rows)];
}

/** Commands have a line of their own, so that they can be copied. */
export function stepLines(recovery: RecoveryObject, place: Place): readonly string[] {
  return nextSteps(recovery, place).flatMap(({ what, command }) => [`${what}:`, `  ${command}`]);
}
