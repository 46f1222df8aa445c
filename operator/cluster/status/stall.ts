// Decides whether a cluster is Stalled: by a problem that needs an administrator, or by a deadline.
import type { ReasonOf } from '../../api/conditions/condition-reasons.ts';
import { PROBLEMS, type ClusterProblemKind } from '../../api/conditions/problem-kinds.ts';
import {
  AFTER_SPEC_CHANGE,
  DEADLINE_MINUTES,
  STALL_RULES,
  type StallReason,
  type StallRule,
} from '../../api/conditions/stall-rules.ts';
import { durationMs } from '../../api/fields/duration.ts';
import type { Observed } from '../../observation/observed.ts';
import { undersizedClaims } from '../../observation/pods/claim-state.ts';
import {
  type Progress,
  progressOf,
  settingsProgressOf,
  sinceSpecChangeMs,
} from '../../observation/progress.ts';
import { outdatedPods } from '../../observation/template/template-state.ts';
import { findingOf, isInactive, type Finding } from '../diagnose/finding.ts';
import type { Outcome, Plan } from '../plan/action.ts';
import { inTableOrder, textOf } from './problem-list.ts';

const MINUTE_MS = 60_000;

/** The reason and message of Stalled=True. */
export type Stall = { readonly reason: StallReason; readonly message: string };

/** The reason and message of a Ready condition that is not True. */
export type Unready = { readonly reason: ReasonOf<'Ready'>; readonly message: string };

/** These are checked against the present spec, so they need not wait for it to take effect. */
const OF_THE_SPEC: readonly ClusterProblemKind[] = [
  'SpecInvalid',
  'ForeignObject',
  'ObjectRejected',
];
const ABOUT_DATA: readonly (StallReason | undefined)[] = [
  'QuorumLost',
  'HistoryConflict',
  'ClaimDeleted',
];

/** Returns the problem that stalls the cluster now. Of several, it chooses the cause of the others. */
export function stallingProblem(
  observed: Observed,
  plan: Plan,
  problems: readonly Finding[],
): Finding | undefined {
  const { blockedBy } = plan;
  // The rival's admission policy rejects this operator's writes, with advice that would mislead.
  const rival = findingOf(problems, 'OperatorConflict');
  const stalling = inTableOrder(problems.filter((problem) => stallsDespite(plan, problem)));
  const blocker = blockedBy?.isEarly === true ? undefined : blockedBy;
  const cause = stalling.reduce(
    (first, next) => (explains(next, first) ? next : first),
    blocker ?? stalling[0],
  );
  const due = cause && isDue(observed, plan, cause) ? cause : findingOf(stalling, ...OF_THE_SPEC);
  const stall = findingOf(stalling, 'ActionRejected') ?? due;
  if (rival !== undefined && reasonOf(stall) === 'Rejected') return rival;
  // Most other problems would only be consequences of a lost Secret.
  return ABOUT_DATA.includes(reasonOf(stall))
    ? stall
    : (findingOf(stalling, 'SecretLost') ?? stall);
}

export function reasonOf(problem: Finding | undefined): StallReason | undefined {
  return problem && PROBLEMS[problem.kind].stalls?.reason;
}

function explains({ kind }: Finding, symptom: Finding | undefined): boolean {
  return PROBLEMS[kind].explains?.some((reason) => reason === reasonOf(symptom)) === true;
}

/** Returns whether a problem stalls the cluster, given what the operator is still doing. */
function stallsDespite({ action, operation }: Plan, { kind, isEarly }: Finding): boolean {
  const when = isEarly === true ? undefined : PROBLEMS[kind].stalls?.when;
  switch (when) {
    case undefined:
    case 'whenBlocking':
      return false;
    case 'atOnce':
      return true;
    case 'outsideRecovery':
      return operation?.type !== 'Recover';
    case 'withoutAction':
      return action === undefined;
    case 'withoutOperation':
      return operation === undefined;
    case 'whenIdle':
      return action === undefined && operation === undefined;
  }
}

/** Returns false for as long as a changed spec may still resolve the problem. */
function isDue(observed: Observed, { operation }: Plan, problem: Finding): boolean {
  const reason = reasonOf(problem);
  const delay = reason && AFTER_SPEC_CHANGE[reason];
  // No change of the spec replaces the approval of a recovery.
  if (delay === undefined || operation?.type === 'Recover') return true;
  return sinceSpecChangeMs(observed) >= delay.ms(observed.spec);
}

/** Applies `STALL_RULES` to a cluster that is not Ready, but that no problem stalls. */
export function unreadyStall(observed: Observed, step: Outcome, ready: Unready): Stall | undefined {
  if (observed.deleting) return undefined;
  const rule = STALL_RULES[ready.reason];
  switch (rule.when) {
    case 'never':
      return undefined;
    case 'atOnce':
      return { reason: rule.reason, message: ready.message };
    case 'overdue':
      return observed.spec.paused ? undefined : stalledWait(observed, step, ready, rule.deadline);
  }
}

/** Times the settings that have not taken effect in an otherwise Ready cluster. Empty if there are none. */
export function pendingSettings(
  observed: Observed,
  problems: readonly Finding[],
): { readonly progress?: Progress; readonly stall?: Stall | undefined } {
  const pending = inTableOrder(problems).flatMap((problem) => {
    const { setting } = PROBLEMS[problem.kind];
    return setting === undefined ? [] : { ...setting, problem };
  });
  if (pending.length === 0 || isInactive(observed)) return {};
  const progress = settingsProgressOf(observed, [...new Set(pending.map(({ name }) => name))]);
  const waitedMs = Date.parse(observed.now) - Date.parse(progress.since);
  const [stall] = pending.flatMap(({ rule, problem }) => {
    const message = textOf(observed, problem, problems);
    if (rule.when === 'atOnce') return { reason: rule.reason, message };
    if (rule.when === 'never') return [];
    return exceededDeadline(rule, message, waitedMs, DEADLINE_MINUTES[rule.deadline]) ?? [];
  });
  return { progress, stall };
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
  step: Outcome,
  ready: Unready,
  deadline: 'step' | 'retry',
): Stall | undefined {
  if (awaitsAdministrator(observed, step, ready))
    return { reason: 'ActionRequired', message: ready.message };
  if (beginsStep(observed, step)) return undefined;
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
function beginsStep({ status }: Observed, { action, operation, isPostponed }: Outcome): boolean {
  const isStalled = status.conditions?.some(({ reason }) => reason === 'ProgressDeadlineExceeded');
  if (action === undefined || isPostponed === true || isStalled === true) return false;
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
