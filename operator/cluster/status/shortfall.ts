import type { ReasonOf } from '../../api/conditions/condition-reasons.ts';
import { PROBLEMS } from '../../api/conditions/problem-kinds.ts';
import { podName } from '../../api/names.ts';
import { podOf, voterOf } from '../../observation/group/membership.ts';
import type { GroupView, Observed } from '../../observation/observed.ts';
import {
  claimsOfOtherClass,
  desiredSize,
  undersizedClaims,
} from '../../observation/pods/claim-state.ts';
import type { Finding } from '../diagnose/finding.ts';
import { problemsOf } from '../diagnose/members.ts';
import type { Plan } from '../plan/action.ts';
import { textOf } from './problem-list.ts';
import type { Unready } from './stall.ts';

const NOT_APPLIED: Unready = {
  reason: 'Rolling',
  message: 'the new pod template has not been applied yet',
};

/**
 * Returns the first difference between a group with a leader and its spec. An idle planner does not
 * imply that there is none: it also idles while Kubernetes starts a pod, or while it is paused.
 */
export function shortfallOf(
  observed: Observed,
  plan: Plan,
  problems: readonly Finding[],
): Unready | undefined {
  const { group, hostSpreadDeferred } = observed;
  if (group === undefined) return undefined;
  const blocked = (...reasons: readonly ReasonOf<'Ready'>[]): Unready | undefined =>
    reasons.flatMap((reason) => {
      const problem = problems.find(
        ({ kind, isResolved }) => PROBLEMS[kind].blocksReady === reason && isResolved !== true,
      );
      return problem === undefined ? [] : { reason, message: textOf(observed, problem, problems) };
    })[0];
  return (
    blocked('DiskFull', 'ReadOnly') ??
    recovering(observed) ??
    members(observed, group) ??
    size(observed, group) ??
    template(observed, group, plan) ??
    blocked('SpreadUnsatisfied') ??
    (hostSpreadDeferred === true ? NOT_APPLIED : undefined) ??
    volumes(observed) ??
    blocked('TLSNotReady', 'SequencesClosed')
  );
}

/** Describes a recovery that keeps the leader read-only. */
export function recovering({ recovery }: Observed): Unready | undefined {
  if (recovery?.state !== 'Verifying' && recovery?.state !== 'ReadOnly') return undefined;
  const message = `the leader rejects writes until ${recovery.name} reopens the group`;
  return { reason: 'ReadOnly', message };
}

export function participatingText(count: number): string {
  return count === 1 ? '1 member is participating' : `${count} members are participating`;
}

function members(observed: Observed, { voters }: GroupView): Unready | undefined {
  const problems = problemsOf(observed, voters);
  if (problems.length === 0) return undefined;
  const healthy = `${voters.length - problems.length} of ${voters.length} members are healthy`;
  return { reason: 'MembersMissing', message: [healthy, ...problems].join('; ') };
}

function size(observed: Observed, { voters, stable }: GroupView): Unready | undefined {
  const { spec, pods, name } = observed;
  const reason = 'Scaling';
  if (voters.length !== spec.replicas) {
    const message = `${participatingText(voters.length)}, but spec.replicas is ${spec.replicas}`;
    return { reason, message };
  }
  if (!stable) return { reason, message: 'a membership change is not committed yet' };
  const surplus = pods.find(({ ordinal }) => voterOf(observed, ordinal) === undefined);
  if (surplus === undefined) return undefined;
  const why = surplus.deleting && surplus.problem !== undefined ? `: ${surplus.problem}` : '';
  return { reason, message: `waiting for ${podName(name, surplus.ordinal)} to terminate${why}` };
}

function template(observed: Observed, { voters }: GroupView, plan: Plan): Unready | undefined {
  const { statefulSet, templateHash, spec, name } = observed;
  if (spec.hibernate) return { reason: 'Hibernated', message: 'the pods are still running' };
  if (statefulSet?.templateHash !== templateHash && plan.awaitsRollSlot !== true) {
    return NOT_APPLIED;
  }
  const outdated = voters
    .filter(({ ordinal }) => podOf(observed, ordinal)?.revision !== statefulSet?.updateRevision)
    .map(({ ordinal }) => podName(name, ordinal));
  if (outdated.length === 0) return undefined;
  const remedy =
    spec.updateStrategy.type === 'OnDelete'
      ? ': spec.updateStrategy.type is OnDelete, so delete these pods one at a time'
      : '';
  return { reason: 'Rolling', message: `${outdated.join(', ')} must be updated${remedy}` };
}

function volumes(observed: Observed): Unready | undefined {
  if (claimsOfOtherClass(observed).length > 0) {
    return { reason: 'Replacing', message: 'some volumes have another storage class' };
  }
  if (undersizedClaims(observed).length === 0) return undefined;
  return {
    reason: 'Growing',
    message: `some volumes are smaller than ${desiredSize(observed)}`,
  };
}
