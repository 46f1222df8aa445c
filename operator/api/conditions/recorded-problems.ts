// Reads `status.problems`, which is also what the operator remembers across a restart.
import type { AtomicClusterStatus, ClusterProblem } from '../cluster/cluster-status.ts';
import { PROBLEMS, type ClusterProblemKind, type ProblemRule } from './problem-kinds.ts';

type Status = Pick<AtomicClusterStatus, 'problems' | 'conditions'> | undefined;

/** While one of these is listed, the cluster's data may lack acknowledged writes. */
export const DATA_LOSS: readonly ClusterProblemKind[] = [
  'HistoryConflict',
  'HistoryDiverged',
  'StateCorrupt',
  'StorageCorrupt',
  'LogRegressed',
  'LineageInconsistent',
];

/** While one of these is listed, a recovery is needed or unfinished. */
export const RECOVERY: readonly ClusterProblemKind[] = [
  'QuorumLost',
  'RecoveryIncomplete',
  'RecoveryPlanReady',
  'RecoveryReadOnly',
  'RecoveryRunning',
];

export const DELETED_CLAIMS: readonly ClusterProblemKind[] = ['LastCopyDeleted', 'ClaimDeleted'];

/** The conditions, as `Type/Reason`, in which the operator of 0.8.0 kept what must not be forgotten. */
const FORMER_CONDITIONS: Readonly<Record<string, ClusterProblemKind>> = {
  'Degraded/MajorityMissing': 'QuorumLost',
  'RecoveryRequired/Planning': 'RecoveryRunning',
  'RecoveryRequired/Incomplete': 'RecoveryIncomplete',
  'RecoveryRequired/PlanReady': 'RecoveryPlanReady',
  'RecoveryRequired/Running': 'RecoveryRunning',
  'RecoveryRequired/ReadOnly': 'RecoveryReadOnly',
  'DataIntact/HistoryConflict': 'HistoryConflict',
  'DataIntact/StateCorrupt': 'StateCorrupt',
  'DataIntact/StorageCorrupt': 'StorageCorrupt',
  'DataIntact/LogRegressed': 'LogRegressed',
  'DataIntact/MultipleLineages': 'LineageInconsistent',
  'StorageReady/Terminating': 'ClaimDeleted',
  'Stalled/SecretLost': 'SecretLost',
};

/** Returns the problems of a status, also of one that the previous release wrote. */
export function recordedProblems(status: Status): readonly ClusterProblem[] {
  if (status?.problems !== undefined) return status.problems;
  return (status?.conditions ?? []).flatMap(({ type, reason, message, lastTransitionTime }) => {
    const kind = FORMER_CONDITIONS[`${type}/${reason}`];
    if (kind === undefined) return [];
    const { severity, remedy } = PROBLEMS[kind];
    return { kind, severity, message, remedy, since: lastTransitionTime };
  });
}

/** Returns the first unresolved problem of one of these kinds. */
export function recordedProblem(
  status: Status,
  ...kinds: readonly ClusterProblemKind[]
): ClusterProblem | undefined {
  return recordedProblems(status).find(
    ({ kind, resolved }) => resolved !== true && kinds.some((one) => one === kind),
  );
}

/** Returns the row of a recorded kind; undefined if only a later release knows it. */
export function ruleOf(kind: string): ProblemRule | undefined {
  const rules: Readonly<Record<string, ProblemRule>> = PROBLEMS;
  return rules[kind];
}

/** Returns whether `spec.hibernate` is in effect. Claims that are being deleted postpone it. */
export function isHibernating(cluster: {
  readonly spec?: { readonly hibernate?: boolean | undefined };
  readonly status?: Status;
}): boolean {
  const isPostponed = recordedProblem(cluster.status, ...DELETED_CLAIMS) !== undefined;
  return cluster.spec?.hibernate === true && !isPostponed;
}

/** Returns whether an operator has created a ServiceMonitor. That of 0.8.0 said so in a condition. */
export function hasCreatedMonitor({
  hasServiceMonitor,
  conditions = [],
}: AtomicClusterStatus): boolean {
  return (
    hasServiceMonitor ??
    conditions.some(({ type, status }) => type === 'Monitored' && status === 'True')
  );
}
