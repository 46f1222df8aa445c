import type { AtomicClusterStatus } from '../../api/atomic-cluster.ts';
import type { ConditionType, ReasonOf } from '../../api/condition-reasons.ts';
import { conditionOf } from '../../api/condition.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';

type Condition = NonNullable<AtomicClusterStatus['conditions']>[number];

/** The status of each condition that a person should look at. */
const AMISS: Readonly<Partial<Record<ConditionType, string>>> = {
  Stalled: 'True',
  QuorumLost: 'True',
  RecoveryRequired: 'True',
  Degraded: 'True',
  LineageConsistent: 'False',
  StorageReady: 'False',
  SpreadDegraded: 'True',
  MembersUpToDate: 'False',
  TLSReady: 'False',
};

/** The conditions that are not as they should be, each thing that is said once. */
export function conditionsAmiss({ status }: AtomicClusterObject): readonly Condition[] {
  const amiss = (status?.conditions ?? []).filter(
    ({ type, status: is, reason }) => AMISS[type as ConditionType] === is && reason !== 'Disabled',
  );
  return amiss
    .filter(({ message }, at) => amiss.findIndex((one) => one.message === message) === at)
    .map((one) => ({ ...one, message: decisionOf(one)?.why ?? one.message }));
}

type Decision = {
  /** What is waited for. */
  readonly why: string;
  /** What a person does first, and the command of `kubectl atomic recover` for it. */
  readonly advice: string;
  readonly command: 'plan' | 'status';
};

/** A recovery that goes on only when a person has decided. */
const DECISIONS: Readonly<Partial<Record<ReasonOf<'RecoveryRequired'>, Decision>>> = {
  MajorityLost: {
    why: 'a majority is lost, and no recovery is under way',
    advice: 'see what can be done',
    command: 'plan',
  },
  Incomplete: {
    why: 'a recovery waits for you: there is no plan yet, for a disk could not be read',
    advice: 'see which one, and what can be done',
    command: 'plan',
  },
  PlanReady: {
    why: 'a recovery waits for you: it has a plan that nobody has approved',
    advice: 'read what loses nothing, and what the plan would do',
    command: 'plan',
  },
  ReadOnly: {
    why: 'a recovery waits for you: only reads are served until you decide',
    advice: 'take writes again, or go back',
    command: 'status',
  },
};

function decisionOf({ type, reason, status }: Condition): Decision | undefined {
  const isRequired = type === 'RecoveryRequired' && status === 'True';
  return isRequired ? DECISIONS[reason as keyof typeof DECISIONS] : undefined;
}

/** What a person does about a recovery that waits for them. */
export function recoveryAdvice({ metadata, status }: AtomicClusterObject): readonly string[] {
  const condition = conditionOf(status, 'RecoveryRequired');
  const decision = condition && decisionOf(condition);
  if (decision === undefined) return [];
  const { name, namespace = '' } = metadata;
  return [`${decision.advice}: kubectl atomic recover ${decision.command} ${name} -n ${namespace}`];
}
