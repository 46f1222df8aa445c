import type { ReasonOf } from '../../api/conditions/condition-reasons.ts';
import { podOf, voterOf } from '../../observation/group/membership.ts';
import type { GroupView, Observed } from '../../observation/observed.ts';
import { isUsable } from '../../observation/pods/pod-tls.ts';
import { podName } from '../../api/names.ts';
import type { OperationType, Plan } from '../plan/action.ts';
import {
  claimsOfOtherClass,
  desiredSize,
  undersizedClaims,
} from '../../observation/pods/claim-state.ts';
import { fullDisks, problemsOf } from './member-problems.ts';
import { closedSequences } from './sequences-condition.ts';
import { sharedNodeText } from './spread-condition.ts';

/** A difference between a running group and its spec. */
export type Shortfall = { readonly reason: ReasonOf<'Ready'>; readonly message: string };

type Check = (observed: Observed, group: GroupView, plan: Plan) => Shortfall | undefined;

const CHECKS: readonly Check[] = [
  writes,
  members,
  size,
  rejection,
  template,
  volumes,
  certificate,
  sequences,
];

/** Operations that end when their last pod is healthy, which is after the planner's last step. */
const OUTLASTING: readonly OperationType[] = ['Roll', 'RollBack', 'ScaleUp', 'ScaleDown'];

/**
 * Returns the first difference between a group with a leader and its spec. An idle planner does not
 * imply that there is none: it also idles while Kubernetes starts a pod, or while it is paused.
 */
export function shortfallOf(observed: Observed, plan: Plan): Shortfall | undefined {
  const { group } = observed;
  if (group === undefined) return undefined;
  for (const check of CHECKS) {
    const shortfall = check(observed, group, plan);
    if (shortfall !== undefined) return shortfall;
  }
  return undefined;
}

/** Adds to an idle plan what the cluster is still waiting for. */
export function reportedPlan(observed: Observed, plan: Plan): Plan {
  const { spec, status, hostSpreadDeferred } = observed;
  if (plan.operation !== undefined || plan.stalled !== undefined || spec.paused) return plan;
  const shortfall = shortfallOf(observed, plan);
  if (shortfall === undefined) return plan;
  const { reason, message } = shortfall;
  if (reason === 'SpreadUnsatisfied' && hostSpreadDeferred === true) {
    return { ...plan, stalled: { reason, message } };
  }
  const type = OUTLASTING.find((one) => one === status.operation?.type);
  const isStarting = reason === 'MembersMissing' || reason === 'Scaling';
  return type !== undefined && isStarting ? { ...plan, operation: { type, message } } : plan;
}

/** Returns why the leader is read-only, or undefined if it is not. */
export function readOnlyText({ group, recovery }: Observed): string | undefined {
  if (recovery?.state === 'Verifying' || recovery?.state === 'ReadOnly') {
    return `the leader rejects writes until ${recovery.name} reopens the group`;
  }
  if (group?.readOnly !== true) return undefined;
  return (
    'the leader rejects writes in read-only mode: to enable writes, run atomic admin ' +
    'readonly with --mode off'
  );
}

export function participatingText(count: number): string {
  return count === 1 ? '1 member is participating' : `${count} members are participating`;
}

function writes(observed: Observed): Shortfall | undefined {
  const full = fullDisks(observed);
  if (full !== undefined) return { reason: 'DiskFull', message: full };
  const message = readOnlyText(observed);
  return message === undefined ? undefined : { reason: 'ReadOnly', message };
}

function members(observed: Observed, { voters }: GroupView): Shortfall | undefined {
  const problems = problemsOf(observed, voters);
  if (problems.length === 0) return undefined;
  const healthy = `${voters.length - problems.length} of ${voters.length} members are healthy`;
  return { reason: 'MembersMissing', message: [healthy, ...problems].join('; ') };
}

function size(observed: Observed, { voters, stable }: GroupView): Shortfall | undefined {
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

function rejection({ specRejection }: Observed): Shortfall | undefined {
  return specRejection === undefined ? undefined : { reason: 'Stalled', message: specRejection };
}

function template(observed: Observed, { voters }: GroupView, plan: Plan): Shortfall | undefined {
  const { statefulSet, templateHash, spec, name } = observed;
  if (spec.hibernate) return { reason: 'Hibernated', message: 'the pods are still running' };
  if (statefulSet?.templateHash !== templateHash && plan.awaitsRollSlot !== true) {
    return { reason: 'Rolling', message: 'the new pod template has not been applied yet' };
  }
  const outdated = voters
    .filter(({ ordinal }) => podOf(observed, ordinal)?.revision !== statefulSet?.updateRevision)
    .map(({ ordinal }) => podName(name, ordinal));
  if (outdated.length === 0) return hostSpread(observed);
  const remedy =
    spec.updateStrategy.type === 'OnDelete'
      ? ': spec.updateStrategy.type is OnDelete, so delete these pods one at a time'
      : '';
  return { reason: 'Rolling', message: `${outdated.join(', ')} must be updated${remedy}` };
}

function hostSpread(observed: Observed): Shortfall | undefined {
  if (observed.hostSpreadDeferred !== true) return undefined;
  const message = sharedNodeText(observed);
  return message === undefined
    ? { reason: 'Rolling', message: 'the new pod template has not been applied yet' }
    : { reason: 'SpreadUnsatisfied', message };
}

function volumes(observed: Observed): Shortfall | undefined {
  if (claimsOfOtherClass(observed).length > 0) {
    return { reason: 'Replacing', message: 'some volumes have another storage class' };
  }
  if (undersizedClaims(observed).length === 0) return undefined;
  return {
    reason: 'Growing',
    message: `some volumes are smaller than ${desiredSize(observed)}`,
  };
}

/** Without a usable certificate, the pod template keeps its previous TLS settings. */
function certificate({ spec, certificate: view }: Observed): Shortfall | undefined {
  if (spec.tls === undefined || isUsable(view)) return undefined;
  const message = view?.message ?? 'the certificate has not been checked yet';
  return { reason: 'TLSNotReady', message };
}

function sequences(observed: Observed): Shortfall | undefined {
  const message = closedSequences(observed);
  return message === undefined ? undefined : { reason: 'SequencesClosed', message };
}
