import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { approvedStep } from './approved-step.ts';
import { lostPlanStep } from './lost-plan-step.ts';
import { planOnDisks } from '../plan/plan-on-disks.ts';
import { planningStep } from './planning-step.ts';
import type { RecoveryLook, RecoveryStep } from '../recovery-observation.ts';
import { committedStep, preparedStep } from './reset-step.ts';
import { isBegun, isFinal, stepOf, wasReopened } from './step-of.ts';
import { hasGoneOver, inPhase, survivorsOf } from '../plan/survivors.ts';

/**
 * Where a recovery stands and the one call that comes next. Pure. What the disks show decides, whatever
 * the status says: a crash at any moment, a status that is old or gone, and the next look leads to
 * the same step again or to a safe one. No call is ever repeated that could do harm twice.
 */
export function recoveryStep(look: RecoveryLook): RecoveryStep {
  const { state, message = '', plan } = look.status;
  if (state !== undefined && isFinal(state)) return stepOf(look, { state, message, plan });
  const step = endedByOthers(look) ?? nextStep(look);
  return look.cluster?.paused === true || look.cluster?.hibernate === true
    ? pausedStep(look, step)
    : step;
}

function endedByOthers(look: RecoveryLook): RecoveryStep | undefined {
  const { cluster, inventory, spec, status, olderUnfinished } = look;
  const failed = (message: string): RecoveryStep =>
    stepOf(look, { state: 'Failed', message, plan: status.plan });
  if (cluster === undefined) return failed(`there is no AtomicCluster ${spec.clusterName}`);
  const { plan, state } = status;
  const { clusterID } = inventory;
  if (plan !== undefined && clusterID !== '' && plan.clusterID !== clusterID) {
    return failed(
      `plan ${plan.hash} is of cluster ${plan.clusterID}, and ${spec.clusterName} is ${clusterID} now: nothing more is done`,
    );
  }
  // One that has begun is brought to its end, whatever comes up beside it.
  if (olderUnfinished === undefined || isBegun(state) || isOnDisks(look)) return undefined;
  return failed(
    `${olderUnfinished} of the same cluster is not at its end: wait for it, or abort it, and make another recovery`,
  );
}

function isOnDisks({ inventory, spec }: RecoveryLook): boolean {
  const hash = spec.approvedPlanHash;
  return hash !== '' && inventory.members.some(({ report }) => report?.reset?.planHash === hash);
}

function nextStep(look: RecoveryLook): RecoveryStep {
  const { spec, cluster } = look;
  const plan = approvedPlan(look);
  if (plan !== undefined) return stepWithPlan(look, plan);
  const isPlanning = spec.approvedPlanHash === '' || cluster?.deleting === true;
  return isPlanning ? planningStep(look) : lostPlanStep(look);
}

/** The plan that was approved: only what has this hash is ever carried out. */
function approvedPlan(look: RecoveryLook): RecoveryPlan | undefined {
  const { spec, status } = look;
  const noted = status.plan;
  return noted?.hash === spec.approvedPlanHash ? noted : planOnDisks(look);
}

function stepWithPlan(look: RecoveryLook, plan: RecoveryPlan): RecoveryStep {
  const survivors = survivorsOf(look, plan);
  if (hasGoneOver(look, plan, survivors)) return committedStep(look, plan, survivors);
  if (inPhase(survivors, 'prepared').length > 0) return preparedStep(look, plan, survivors);
  const isOld = inPhase(survivors, 'untouched').length > 0;
  return wasReopened(look.status.state) && !isOld
    ? committedStep(look, plan, survivors)
    : approvedStep(look, plan, survivors);
}

/** A person has told the operator to keep its hands off: it looks, and says what it would do. */
function pausedStep(look: RecoveryLook, step: RecoveryStep): RecoveryStep {
  const { cluster, status } = look;
  if (step.finished || (step.call === undefined && !isBegun(step.state))) return step;
  const why = cluster?.paused === true ? 'spec.paused is set' : 'the cluster hibernates';
  const { state = 'Detected', message = '' } = status;
  // What a stale plan is given up for is kept word for word.
  const said = state === 'Stale' ? message : `${why}: nothing is done; next: ${step.state}`;
  return stepOf(look, { state, message: said, plan: step.plan });
}
