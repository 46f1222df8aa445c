import type { RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';
import { conditionOf } from '../../api/conditions/condition.ts';
import { isHibernating } from '../../api/conditions/recorded-problems.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import { findLosslessAlternatives } from '../../recovery/plan/lossless-alternatives.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import { hasStarted, isFinal } from '../../recovery/phases/step-of.ts';
import {
  durationText,
  pairsText,
  tableText,
  wrapped,
  sectionLines,
  type Column,
  type Section,
} from '../render/text.ts';
import { isApproved, messageOf, stateOf, commandText } from './find-recovery.ts';
import { nextSteps, type RenderContext } from './next-steps.ts';
import { approvalRows, planRows } from './plan-text.ts';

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
 * plan and its risks, the newest backup, and the next steps. With `disks`, the disk inventory is
 * included.
 */
export function recoveryText(
  recovery: RecoveryObject,
  cluster: AtomicClusterObject,
  { disks, ...renderContext }: RenderContext & { readonly disks: boolean },
): string {
  const { replicas = [] } = recovery.status ?? {};
  const sections: readonly Section[] = [
    ['Disks:', disks && replicas.length > 0 ? tableText(COLUMNS, replicas) : []],
    [
      'Try these first (no data loss):',
      isUndecided(recovery) ? alternativeLines(recovery, cluster) : [],
    ],
    planSection(recovery, cluster, renderContext),
    ['Alternatively, recover from a backup:', backupLines(recovery, cluster, renderContext)],
    [
      'Next steps:',
      suspendedLines(cluster, renderContext) ?? endLines(recovery, cluster, renderContext),
    ],
  ];
  return [...headLines(recovery, cluster, renderContext), ...sectionLines(sections)].join('\n');
}

/** Returns how to resume a paused or hibernating cluster, or undefined if it is active. */
function suspendedLines(
  { metadata: { name }, ...cluster }: AtomicClusterObject,
  { targetFlags }: RenderContext,
): readonly string[] | undefined {
  const { paused = false } = cluster.spec ?? {};
  if (!paused && !isHibernating(cluster)) return undefined;
  const [why, remedy] = paused
    ? ['the operator is paused', 'resume']
    : ['the cluster is hibernating', 'wake'];
  return [
    `${why}, so the recovery cannot continue; first run:`,
    `  kubectl atomic ${remedy} ${name} ${targetFlags}`,
  ];
}

/** Returns the next steps. A finished recovery has some only if the cluster is not available. */
function endLines(
  recovery: RecoveryObject,
  { metadata: { name }, status }: AtomicClusterObject,
  renderContext: RenderContext,
): readonly string[] {
  if (!isFinal(stateOf(recovery))) return stepLines(recovery, renderContext);
  const available = conditionOf(status, 'Available')?.status;
  if (available === 'True') return [];
  const steps = stepLines(recovery, renderContext);
  if (available === undefined || steps.length > 0) return steps;
  return [
    'the cluster has no leader; to find out why:',
    `  kubectl atomic explain ${name} ${renderContext.targetFlags}`,
  ];
}

/** Whether the recovery is neither approved nor finished, so all options are still available. */
function isUndecided(recovery: RecoveryObject): boolean {
  const state = stateOf(recovery);
  return !isApproved(recovery) && !hasStarted(state) && !isFinal(state);
}

function headLines(
  recovery: RecoveryObject,
  owner: AtomicClusterObject,
  { nowMs }: RenderContext,
): readonly string[] {
  const { metadata, spec, status } = recovery;
  const cluster = `${metadata.namespace ?? ''}/${spec?.clusterName ?? ''}`;
  const decision = isUndecided(recovery) ? decisionLines(recovery) : undefined;
  if (decision !== undefined) {
    const situation =
      status?.plan?.backup === undefined ? lossText(owner) : 'can go back to a backup';
    return [
      `${cluster} ${situation} and needs your decision; nothing has been changed yet`,
      ...decision,
    ];
  }
  const { since } = status ?? {};
  const age = since === undefined ? '' : `, for ${durationText(nowMs - Date.parse(since))}`;
  return [
    `${cluster}: ${metadata.name} is ${stateOf(recovery)}${age}`,
    ...wrapped(messageOf(recovery)),
  ];
}

function lossText({ status }: AtomicClusterObject): string {
  return conditionOf(status, 'Ready')?.reason === 'MembersUnreachable'
    ? 'probably still serves, but does not respond to the operator'
    : 'has lost its majority';
}

/** If the recovery needs a decision, returns extra heading lines; otherwise undefined. */
function decisionLines(recovery: RecoveryObject): readonly string[] | undefined {
  const { losslessAlternatives = [], replicas = [] } = recovery.status ?? {};
  if (stateOf(recovery) === 'Planned') return [];
  const isUnread = stateOf(recovery) === 'Incomplete' && losslessAlternatives.length > 0;
  if (!isUnread || !replicas.some(({ state }) => state === 'Read')) return undefined;
  return ['there is no plan yet: a member that may hold newer data could not be read'];
}

function alternativeLines(
  { status }: RecoveryObject,
  cluster: AtomicClusterObject,
): readonly string[] {
  const { plan, losslessAlternatives, replicas = [] } = status ?? {};
  const voters = (cluster.status?.members ?? []).filter(({ votes }) => votes);
  const alternatives =
    plan?.losslessAlternatives ??
    losslessAlternatives ??
    findLosslessAlternatives(replicas, new Set(voters.map(({ name }) => name)));
  if (alternatives.length === 0) return [];
  const end = 'the cluster recovers automatically as soon as a majority is back';
  return [...alternatives, end].flatMap((alternative) =>
    wrapped(alternative).map((line, at) => `${at === 0 ? '-' : ' '} ${line}`),
  );
}

function backupLines(
  recovery: RecoveryObject,
  { metadata, status }: AtomicClusterObject,
  renderContext: RenderContext,
): readonly string[] {
  const alternative = recovery.status?.backupAlternative;
  const backup = status?.backup?.lastComplete?.name;
  if (!isUndecided(recovery) || alternative === undefined || backup === undefined) return [];
  const command = commandText('plan', metadata.name, renderContext, '--from-backup', backup);
  return [...wrapped(alternative), `  ${command}`];
}

function planSection(
  recovery: RecoveryObject,
  { spec }: AtomicClusterObject,
  { nowMs }: RenderContext,
): Section {
  const { plan } = recovery.status ?? {};
  if (plan === undefined) return ['', []];
  const rows = planRows(plan, nowMs, (spec?.sequences ?? []).length > 0);
  if (isUndecided(recovery)) {
    const title =
      plan.backup === undefined ? 'Otherwise, the recovery plan:' : 'The recovery plan:';
    return [title, pairsText([...rows, ...approvalRows(plan)])];
  }
  return [`Plan ${plan.hash}:`, pairsText(rows)];
}

/** Formats the next steps, with each command on its own line so that it can be copied. */
export function stepLines(
  recovery: RecoveryObject,
  renderContext: RenderContext,
): readonly string[] {
  return nextSteps(recovery, renderContext).flatMap(({ description, command }) => [
    `${description}:`,
    `  ${command}`,
  ]);
}
