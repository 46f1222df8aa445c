import { changeCommand } from '../../api/field-manager.ts';
import type { AtomicClusterStatus } from '../../api/cluster/cluster-status.ts';
import type { ConditionType, ReasonOf } from '../../api/conditions/condition-reasons.ts';
import { conditionOf } from '../../api/conditions/condition.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';

type Condition = NonNullable<AtomicClusterStatus['conditions']>[number];

/** For each condition type, the status that needs an administrator's attention. */
const UNHEALTHY_STATUS: Readonly<Partial<Record<ConditionType, string>>> = {
  Stalled: 'True',
  RecoveryRequired: 'True',
  Degraded: 'True',
  DataIntact: 'False',
  StorageReady: 'False',
  OutOfResources: 'True',
  SpreadDegraded: 'True',
  TLSReady: 'False',
  SequencesReady: 'False',
};

/** Reasons that need attention although the status of their condition alone does not say so. */
const NOTABLE_REASONS: readonly string[] = [
  'ClientAhead',
  'Repaired',
  'SecretUnusable',
  'LimitsRejected',
] satisfies (ReasonOf<'DataIntact'> | ReasonOf<'UsersReady'>)[];

/** The suggested action for each reason of the BackedUp condition that needs attention. */
const BACKUP_ADVICE: Readonly<
  Partial<Record<ReasonOf<'BackedUp'>, (name: string, namespace: string) => string>>
> = {
  ScheduleInvalid: editBackupSpec,
  DestinationInvalid: editBackupSpec,
  DestinationOwned: editBackupSpec,
  DestinationShared: editBackupSpec,
  Failed: (name, namespace) =>
    `fix the cause of the failed backup, then take one: kubectl atomic backup ${name} -n ${namespace}`,
  Overdue: (_, namespace) =>
    `see what delays the backup: kubectl get atomicbackups -n ${namespace} -o wide`,
};

function editBackupSpec(name: string, namespace: string): string {
  return `correct spec.backup: ${changeCommand('edit', { name, namespace })}`;
}

/** Returns the suggested command if backups are failing. */
export function backupAdvice({ metadata, status }: AtomicClusterObject): readonly string[] {
  const reason = conditionOf(status, 'BackedUp')?.reason as ReasonOf<'BackedUp'> | undefined;
  const advice = reason && BACKUP_ADVICE[reason];
  return advice === undefined ? [] : [advice(metadata.name, metadata.namespace ?? '')];
}

/** Returns the unhealthy conditions, leaving out those that repeat an earlier message. */
export function unhealthyConditions({ status }: AtomicClusterObject): readonly Condition[] {
  const unhealthy = (status?.conditions ?? []).filter(
    ({ type, status: is, reason }) =>
      UNHEALTHY_STATUS[type as ConditionType] === is ||
      (type === 'BackedUp' && reason in BACKUP_ADVICE) ||
      NOTABLE_REASONS.includes(reason),
  );
  return unhealthy
    .filter(({ message }, at) => unhealthy.findIndex((one) => one.message === message) === at)
    .map((one) => ({ ...one, message: decisionOf(one)?.why ?? one.message }));
}

type Decision = {
  /** Replaces the condition's message; says what the recovery is waiting for. */
  readonly why: string;
  /** The administrator's first step, and the `kubectl atomic recover` subcommand for it. */
  readonly advice: string;
  readonly command: 'plan' | 'status';
};

/** The RecoveryRequired reasons that need a decision from an administrator. */
const DECISIONS: Readonly<Partial<Record<ReasonOf<'RecoveryRequired'>, Decision>>> = {
  MajorityLost: {
    why: 'a majority is lost, and no recovery is in progress',
    advice: 'review the options',
    command: 'plan',
  },
  Incomplete: {
    why: 'the recovery needs your decision: there is no plan yet',
    advice: 'see why there is no recovery plan, and review the options',
    command: 'plan',
  },
  PlanReady: {
    why: 'the recovery needs your decision: its plan has not been approved',
    advice: 'review the lossless alternatives and the plan',
    command: 'plan',
  },
  ReadOnly: {
    why: 'the recovery needs your decision: the cluster is read-only until then',
    advice: 'reopen for writes, or roll back',
    command: 'status',
  },
};

function decisionOf({ type, reason, status }: Condition): Decision | undefined {
  const isRequired = type === 'RecoveryRequired' && status === 'True';
  return isRequired ? DECISIONS[reason as keyof typeof DECISIONS] : undefined;
}

/** Returns the suggested command if a recovery needs an administrator's decision. */
export function recoveryAdvice({ metadata, status }: AtomicClusterObject): readonly string[] {
  const condition = conditionOf(status, 'RecoveryRequired');
  const decision = condition && decisionOf(condition);
  if (decision === undefined) return [];
  const { name, namespace = '' } = metadata;
  return [`${decision.advice}: kubectl atomic recover ${decision.command} ${name} -n ${namespace}`];
}
