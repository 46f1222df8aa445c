import type { ReasonOf } from '../../api/conditions/condition-reasons.ts';
import { durationMs } from '../../api/fields/duration.ts';
import { DEADLINE_MINUTES, STALL_RULES, type StallRule } from '../../api/conditions/stall-rules.ts';
import type { Observed } from '../../observation/observed.ts';
import { undersizedClaims } from '../../observation/pods/claim-state.ts';
import { type Progress, progressOf } from '../../observation/progress.ts';
import { outdatedPods } from '../../observation/template/template-state.ts';
import type { Plan, Stall } from '../plan/action.ts';
import type { ConditionState } from './condition-state.ts';

const MINUTE_MS = 60_000;

/** The reason and message of a Ready condition that is not True. */
type Unready = { readonly reason: ReasonOf<'Ready'>; readonly message: string };

/** Applies `STALL_RULES` to the Ready condition. Returns undefined if the cluster is not stalled. */
export function stallOf(observed: Observed, plan: Plan, ready: ConditionState): Stall | undefined {
  if (plan.stalled !== undefined) return plan.stalled;
  if (ready.type !== 'Ready' || ready.status === 'True' || observed.deleting) return undefined;
  const rule = STALL_RULES[ready.reason];
  switch (rule.when) {
    case 'never':
      return undefined;
    case 'atOnce':
      return { reason: rule.reason, message: ready.message };
    case 'overdue':
      return observed.spec.paused ? undefined : stalledWait(observed, plan, ready, rule.deadline);
  }
}

/** Returns the stall of a wait that has lasted for `waitedMs`, if that is `minutes` or more. */
export function exceededDeadline(
  rule: StallRule,
  message: string,
  waitedMs: number,
  minutes: number,
): Stall | undefined {
  if (rule.when !== 'overdue' || waitedMs < minutes * MINUTE_MS) return undefined;
  const remedy = rule.remedy === undefined ? '' : `; ${rule.remedy}`;
  return {
    reason: 'ProgressDeadlineExceeded',
    message: `no progress for ${minutes} minutes: ${message}${remedy}`,
  };
}

function stalledWait(
  observed: Observed,
  plan: Plan,
  ready: Unready,
  deadline: 'step' | 'retry',
): Stall | undefined {
  if (awaitsAdministrator(observed, plan, ready))
    return { reason: 'ActionRequired', message: ready.message };
  if (beginsStep(observed, plan)) return undefined;
  const progress = progressOf(observed);
  const waitedMs = Date.parse(observed.now) - Date.parse(progress.since);
  const minutes = onlyRetries(observed, ready, deadline)
    ? DEADLINE_MINUTES.retry
    : stepMinutes(observed, progress);
  return exceededDeadline(STALL_RULES[ready.reason], ready.message, waitedMs, minutes);
}

/** Returns whether the spec, or that of a recovery, leaves the next step to an administrator. */
function awaitsAdministrator(observed: Observed, plan: Plan, { reason }: Unready): boolean {
  if (reason === 'Recovering') return observed.recovery?.awaitsResolution === true;
  const isIdle = plan.operation === undefined && plan.action === undefined;
  const isManual = observed.spec.updateStrategy.type === 'OnDelete';
  return reason === 'Rolling' && isIdle && isManual && outdatedPods(observed).length > 0;
}

/** An operator that was down beyond the deadline first takes the step that has become possible. */
function beginsStep({ status }: Observed, { action, operation }: Plan): boolean {
  const isStalled = status.conditions?.some(({ reason }) => reason === 'ProgressDeadlineExceeded');
  if (action === undefined || isStalled === true) return false;
  return operation === undefined || operation.message !== status.operation?.message;
}

/** Returns whether something has failed, and no operation is under way that would repair it. */
function onlyRetries(observed: Observed, { reason }: Unready, deadline: 'step' | 'retry'): boolean {
  if (reason === 'SequencesClosed') return observed.status.sequences?.failure !== undefined;
  return deadline === 'retry' && undersizedClaims(observed).length === 0;
}

function stepMinutes({ spec, group, claims }: Observed, { copiesData }: Progress): number {
  const requestedMs = Math.max(
    durationMs(spec.updateStrategy.canaryDeadline) + spec.updateStrategy.minReadySeconds * 1_000,
    claims.some(({ lost }) => lost) ? durationMs(spec.memberLossGracePeriod) : 0,
    group === undefined ? durationMs(spec.disasterRecovery.quorumLossGracePeriod) : 0,
  );
  const { step, copy, margin } = DEADLINE_MINUTES;
  return Math.max(copiesData === true ? copy : step, Math.ceil(requestedMs / MINUTE_MS) + margin);
}
