// Derives the conditions of a cluster from its problems and from what the operator is doing.
import type { ReasonOf } from '../../api/conditions/condition-reasons.ts';
import { type ConditionState, condition } from '../../api/conditions/condition-state.ts';
import { PROBLEMS } from '../../api/conditions/problem-kinds.ts';
import { podOf } from '../../observation/group/membership.ts';
import type { GroupView, Observed } from '../../observation/observed.ts';
import { tlsOutage } from '../../observation/pods/pod-tls.ts';
import { type Progress, progressOf } from '../../observation/progress.ts';
import { findingOf, type Finding } from '../diagnose/finding.ts';
import { problemsOf } from '../diagnose/members.ts';
import { readyExceptSequences, sequencesReady } from '../diagnose/sequences.ts';
import { usersReady } from '../diagnose/users.ts';
import type { Operation, OperationType, Outcome } from '../plan/action.ts';
import { reportedOperation } from './operation.ts';
import { textOf } from './problem-list.ts';
import { participatingText, recovering, shortfallOf } from './shortfall.ts';
import { pendingSettings, reasonOf, stallingProblem, unreadyStall, type Stall } from './stall.ts';

/** Everything that one reconciliation has found and done. */
type Situation = {
  readonly observed: Observed;
  readonly problems: readonly Finding[];
  readonly outcome: Outcome;
  /** Set if a problem stalls the cluster. Deadlines are applied later, to the Ready condition. */
  readonly stall: Stall | undefined;
  readonly operation: Operation | undefined;
};

type ReadyState = ConditionState & { readonly type: 'Ready' };

export type Summary = {
  readonly conditions: readonly ConditionState[];
  readonly operation: Operation | undefined;
  /** What the deadline for Stalled counts from; undefined if none runs. */
  readonly progress: Progress | undefined;
  /** True if a problem stalls the cluster, and not only a deadline. */
  readonly isStalled: boolean;
};

export function summaryOf(
  observed: Observed,
  outcome: Outcome,
  problems: readonly Finding[],
): Summary {
  const known = knownStall(observed, outcome, problems);
  const operation = reportedOperation(observed, outcome, problems, known !== undefined);
  const spread = operation ? undefined : spreadStall(observed, outcome, problems);
  const situation = { observed, problems, outcome, stall: known ?? spread, operation };
  const { readiness, stall, progress } = withDeadlines(situation, ready(situation));
  const conditions = [
    readiness,
    available(situation),
    reconciling({ ...situation, stall }, readiness),
    stalled(stall),
    usersReady(observed),
    sequencesReady(observed),
  ];
  return {
    conditions: conditions.filter((one) => one !== undefined),
    operation,
    progress,
    isStalled: known !== undefined,
  };
}

/** Returns the reason and message of Stalled, if a problem stalls the cluster. */
export function knownStall(
  observed: Observed,
  outcome: Outcome,
  problems: readonly Finding[],
): Stall | undefined {
  const problem = stallingProblem(observed, outcome, problems);
  const reason = reasonOf(problem);
  if (problem === undefined || reason === undefined) return undefined;
  const causes = reason === 'QuorumLost' ? causesOf(observed, problems) : [];
  return { reason, message: textOf(observed, problem, problems, causes) };
}

/** A required spread needs an administrator only once it is all that the cluster lacks. */
function spreadStall(
  observed: Observed,
  outcome: Outcome,
  problems: readonly Finding[],
): Stall | undefined {
  if (observed.spec.paused || findingOf(problems, 'SpreadUnsatisfied') === undefined)
    return undefined;
  const { reason, message = '' } = shortfallOf(observed, outcome, problems) ?? {};
  return reason === 'SpreadUnsatisfied' ? { reason, message } : undefined;
}

/** Settings count only once the group matches its spec, because they may be waiting for that. */
function withDeadlines(situation: Situation, readiness: ReadyState) {
  const { observed, outcome, operation, problems } = situation;
  if (readiness.status !== 'True') {
    const step = { ...outcome, ...(operation && { operation }) };
    const stall = situation.stall ?? unreadyStall(observed, step, readiness);
    return { readiness, stall, progress: progressOf(observed, stall?.reason) };
  }
  const { stall, progress } = pendingSettings(observed, problems);
  const blocked = stall && condition('Ready').no('Stalled', stall.message);
  return { readiness: blocked ?? readiness, stall, progress };
}

/** Reason of Ready=False during each operation. */
const READY_DURING: Readonly<Record<OperationType, ReasonOf<'Ready'>>> = {
  Bootstrap: 'Creating',
  Restore: 'Creating',
  ScaleUp: 'Scaling',
  ScaleDown: 'Scaling',
  Replace: 'Replacing',
  Roll: 'Rolling',
  RollBack: 'Rolling',
  Repair: 'Repairing',
  Hibernate: 'Hibernated',
  Grow: 'Growing',
  Recover: 'Recovering',
};

/** Differences from the spec that remain for as long as the operator is paused. */
const NEED_THE_OPERATOR: readonly ReasonOf<'Ready'>[] = [
  'Scaling',
  'Rolling',
  'Replacing',
  'Growing',
  'Hibernated',
];

const NO_LEADER = 'no leader is confirmed by a quorum';

function ready(situation: Situation): ReadyState {
  const { spec, group } = situation.observed;
  // A paused operator does not stop the pods, so hibernation also needs the leader to be gone.
  if (spec.hibernate && group === undefined) return hibernatedReadiness(situation);
  const blocked = urgentReadiness(situation) ?? stalledReadiness(situation);
  if (blocked !== undefined) return blocked;
  if (group === undefined) return leaderlessReadiness(situation);
  return busyReadiness(situation, group) ?? idleReadiness(situation, group);
}

function leaderlessReadiness(situation: Situation): ReadyState {
  const { observed, problems, outcome } = situation;
  const message = [outcome.operation?.message ?? NO_LEADER, ...causesOf(observed, problems)];
  return condition('Ready').no(withoutLeader(situation), withPause(observed, message.join('; ')));
}

function busyReadiness(situation: Situation, { voters }: GroupView): ReadyState | undefined {
  const { observed, problems, outcome, operation } = situation;
  if (operation === undefined) return undefined;
  const { type, message } = operation;
  const lacksMembers = type === 'Repair' && problemsOf(observed, voters).length > 0;
  // An operation that the planner did not name is described by its cause already.
  const causes = outcome.operation === undefined ? [] : causesOf(observed, problems);
  const reason = lacksMembers ? 'MembersMissing' : READY_DURING[type];
  return condition('Ready').no(reason, [message, ...causes].join('; '));
}

function idleReadiness(
  { observed, problems, outcome }: Situation,
  { voters }: GroupView,
): ReadyState {
  const { yes, no } = condition('Ready');
  const { paused } = observed.spec;
  const shortfall = shortfallOf(observed, outcome, problems);
  if (shortfall !== undefined) {
    const isHeldUp = paused && NEED_THE_OPERATOR.includes(shortfall.reason);
    return no(isHeldUp ? 'Paused' : shortfall.reason, withPause(observed, shortfall.message));
  }
  const message = participatingText(voters.length);
  return readyExceptSequences(observed) ?? yes(paused ? 'Paused' : 'Running', message);
}

/** Describes the problems that hold up an operation or an election. Helm shows only the conditions. */
function causesOf(observed: Observed, problems: readonly Finding[]): readonly string[] {
  return problems.flatMap((problem) => {
    const { kind, isResolved, message } = problem;
    if (kind === 'MembersSilent') return textOf(observed, problem, []);
    // With a leader, that is what most operations wait for, and they say so.
    if (isResolved === true || (kind === 'MemberUnhealthy' && observed.group)) return [];
    const { blocksReady } = PROBLEMS[kind];
    return blocksReady === 'MembersMissing' || blocksReady === 'Repairing' ? message : [];
  });
}

/** Returns Ready=True once the pods have stopped; tools that use kstatus wait for any other status. */
function hibernatedReadiness({ observed, operation, stall }: Situation): ReadyState {
  const { yes, no } = condition('Ready');
  const isSettled = observed.pods.length === 0 && operation === undefined && stall === undefined;
  return isSettled
    ? yes('Hibernated', 'spec.hibernate is set: to start the pods, set it to false')
    : no('Hibernated', 'spec.hibernate is set, but has not taken effect yet');
}

/** Returns Ready=False for a problem that matters more than any stall, most urgent first. */
function urgentReadiness({
  observed,
  problems,
  outcome,
  stall,
}: Situation): ReadyState | undefined {
  const { no } = condition('Ready');
  const conflict = findingOf(problems, 'HistoryConflict');
  if (conflict !== undefined && outcome.operation?.type !== 'Recover') {
    return no('HistoryConflict', conflict.message);
  }
  const outage = tlsOutage(observed);
  if (outage !== undefined) return no('TLSNotReady', outage);
  const full = findingOf(problems, 'DiskFull');
  if (full === undefined) return undefined;
  const next = (stall ?? outcome.operation)?.message;
  const message = textOf(observed, full, problems);
  return no('DiskFull', next === undefined ? message : `${message}; ${next}`);
}

function stalledReadiness({ problems, stall }: Situation): ReadyState | undefined {
  const { no } = condition('Ready');
  if (stall === undefined) {
    const unreachable = findingOf(problems, 'MembersUnreachable');
    return unreachable && no('MembersUnreachable', unreachable.message);
  }
  const { reason, message } = stall;
  const isShared =
    reason === 'QuorumLost' || reason === 'TLSNotReady' || reason === 'MembersUnreachable';
  return no(isShared ? reason : 'Stalled', message);
}

function withoutLeader({ observed, stall }: Situation): 'Creating' | 'NoLeader' {
  const isNew = observed.status.lineage === undefined && stall?.reason !== 'QuorumLost';
  return isNew ? 'Creating' : 'NoLeader';
}

/** Without this note, a paused cluster looks as if the operator were working on it. */
function withPause({ spec }: Observed, message: string): string {
  return spec.paused ? `${message}; remove spec.paused to let the operator continue` : message;
}

function available(situation: Situation): ConditionState {
  const { yes, no, unknown } = condition('Available');
  const { observed, problems } = situation;
  const { group, spec, name } = observed;
  const outage = tlsOutage(observed);
  if (outage !== undefined) return no('CertificateExpired', outage);
  if (group === undefined) {
    if (spec.hibernate) return no('Hibernated', 'spec.hibernate is set');
    const unreachable = findingOf(problems, 'MembersUnreachable');
    if (unreachable !== undefined) return unknown('Unknown', unreachable.message);
    return no(withoutLeader(situation), [NO_LEADER, ...causesOf(observed, problems)].join('; '));
  }
  const full = findingOf(problems, 'DiskFull');
  if (full && group.leader !== undefined && podOf(observed, group.leader)?.diskFull === true) {
    const cause = textOf(observed, full, problems);
    return no('DiskFull', `the leader serves reads but rejects writes; ${cause}`);
  }
  const recovery = recovering(observed);
  if (recovery !== undefined) return no('ReadOnly', recovery.message);
  const readOnly = findingOf(problems, 'ReadOnly');
  if (readOnly !== undefined) return no('ReadOnly', textOf(observed, readOnly, problems));
  return yes('Leader', `${name}-${group.leader ?? '?'} is the leader in term ${group.term}`);
}

function reconciling(situation: Situation, readiness: ConditionState): ConditionState {
  const { yes, no } = condition('Reconciling');
  const { observed, operation, stall, outcome } = situation;
  const { spec, pods } = observed;
  if (spec.paused) return no('Paused', 'spec.paused is set');
  if (stall !== undefined) return no('Stalled', stall.message);
  if (operation !== undefined) {
    const isActing = outcome.action !== undefined && outcome.isPostponed !== true;
    return yes(isActing ? 'Operation' : 'Waiting', `${operation.type}: ${operation.message}`);
  }
  if (readiness.status === 'True') return no('Converged', 'the cluster matches its spec');
  const isStopping = spec.hibernate && pods.length > 0;
  return yes('Waiting', isStopping ? `${pods.length} pods have not stopped` : readiness.message);
}

function stalled(why: Stall | undefined): ConditionState {
  const { yes, no } = condition('Stalled');
  if (why === undefined) return no('Progressing', 'reconciliation is not blocked');
  return yes(why.reason, why.message);
}
