import type { RecoveryPlan, RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';
import type { RecoveryObject } from '../../recovery/recovery-object.ts';
import { OPERATOR_PODS } from '../render/advice.ts';
import type { PluginPorts } from '../dependencies.ts';
import {
  commandText,
  isApproved,
  isUnguarded,
  stateOf,
  type RecoveryState,
} from './find-recovery.ts';

/** What a person can do, and the command that does it. */
export type NextStep = { readonly what: string; readonly command: string };

/** Where and when somebody looks. */
export type Place = Pick<PluginPorts, 'where'> & { readonly nowMs: number };

type MakeStep = (what: string, command: string, ...flags: readonly string[]) => NextStep;

const UNREAD: ReadonlySet<RecoveryReplica['state']> = new Set(['Silent', 'Starting', 'Corrupt']);

/** What leads on first, the way back last; empty where waiting is all. */
export function nextSteps(recovery: RecoveryObject, place: Place): readonly NextStep[] {
  const cluster = recovery.spec?.clusterName ?? '';
  const step: MakeStep = (what, command, ...flags) => ({
    what,
    command: commandText(command, cluster, place, ...flags),
  });
  if (isUnguarded(recovery)) {
    return [step('have approvals guarded, then give this one up and make another plan', 'abort')];
  }
  return STEPS[stateOf(recovery)]?.(recovery, step, place) ?? [];
}

type StepsOf = (recovery: RecoveryObject, step: MakeStep, place: Place) => readonly NextStep[];

const giveUp: StepsOf = (_, step) => [step('give it up, as long as nothing was reset', 'abort')];
const goBack: StepsOf = (_, step) => [step('go back to what was before', 'rollback')];
const beginAnew: StepsOf = (_, step) => [
  step('as long as the majority is missing, look for another plan', 'plan'),
];

/** In the other states a person can only wait. */
const STEPS: Readonly<Partial<Record<RecoveryState, StepsOf>>> = {
  Planned: plannedSteps,
  Incomplete: incompleteSteps,
  ReadOnly: readOnlySteps,
  Approved: giveUp,
  Fencing: giveUp,
  SafetyCopy: giveUp,
  Resetting: goBack,
  Verifying: goBack,
  Failed: beginAnew,
  Aborted: beginAnew,
  RolledBack: beginAnew,
};

function plannedSteps(
  recovery: RecoveryObject,
  step: MakeStep,
  { nowMs }: Place,
): readonly NextStep[] {
  const { plan } = recovery.status ?? {};
  if (plan === undefined || isApproved(recovery)) return [];
  if (Date.parse(plan.expiresAt) <= nowMs) {
    const what = 'the plan has expired, and the operator has not renewed it; see whether it runs';
    return [{ what, command: OPERATOR_PODS }];
  }
  return [step('have the plan carried out', 'approve', ...approveFlags(plan))];
}

/** All that a plan needs to be told. */
export function approveFlags({
  hash,
  needsAcceptUnfenced,
}: Pick<RecoveryPlan, 'hash' | 'needsAcceptUnfenced'>): readonly string[] {
  const unfenced = needsAcceptUnfenced.join(',');
  return ['--plan', hash, ...(unfenced === '' ? [] : ['--accept-unfenced', unfenced])];
}

function incompleteSteps({ spec, status }: RecoveryObject, step: MakeStep): readonly NextStep[] {
  const { replicas = [], conditions = [] } = status ?? {};
  if (conditions.some(({ reason }) => reason === 'Rejected')) {
    return [step('let the operator choose the survivors', 'plan', '--survivors', 'all')];
  }
  const unread = replicas.filter(({ state }) => UNREAD.has(state)).map(({ name }) => name);
  // Without any disk there is nothing to go on with.
  if (unread.length === 0 || !replicas.some(({ state }) => state === 'Read')) return [];
  const missing = [...new Set([...(spec?.acceptMissing ?? []), ...unread])].join(',');
  const what = 'if they are lost for good, go on without what only they hold';
  return [step(what, 'plan', '--accept-missing', missing)];
}

function readOnlySteps({ spec }: RecoveryObject, step: MakeStep): readonly NextStep[] {
  const { resolution } = spec ?? {};
  if (resolution === 'Reopen' || resolution === 'RollBack') return [];
  return [
    step('if your data is right, take writes again; after that there is no way back', 'reopen'),
    step('if it is not, go back to what was before', 'rollback'),
  ];
}
