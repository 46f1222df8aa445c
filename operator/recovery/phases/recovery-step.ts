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
 * Returns the state of a recovery and the next call to make. Pure. The disks take precedence over
 * the status, so after a crash, or with a stale or missing status, the next observation leads to
 * the same step or to another safe one. Only idempotent calls are repeated.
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
  if (cluster === undefined) return failed(`AtomicCluster ${spec.clusterName} does not exist`);
  const { plan, state } = status;
  const { clusterID } = inventory;
  if (plan !== undefined && clusterID !== '' && plan.clusterID !== clusterID) {
    return failed(
      `plan ${plan.hash} is for cluster ID ${plan.clusterID}, but ${spec.clusterName} now ` +
        `has ID ${clusterID}; no further action is taken`,
    );
  }
  // A recovery that has started runs to completion, even if an older one is unfinished.
  if (olderUnfinished === undefined || isBegun(state) || isOnDisks(look)) return undefined;
  return failed(
    `${olderUnfinished} is still in progress for the same cluster; wait for it or abort it, ` +
      'then create a new recovery',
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

/** Returns the plan with the approved hash. No other plan is ever executed. */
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

/** While the cluster is paused or hibernating, reports the next step without taking it. */
function pausedStep(look: RecoveryLook, step: RecoveryStep): RecoveryStep {
  const { cluster, status } = look;
  if (step.finished || (step.call === undefined && !isBegun(step.state))) return step;
  const why = cluster?.paused === true ? 'spec.paused is set' : 'the cluster is hibernating';
  const { state = 'Detected', message = '' } = status;
  // Keep the reason why the plan became stale unchanged.
  const said =
    state === 'Stale' ? message : `${why}, so no action is taken; next state: ${step.state}`;
  return stepOf(look, { state, message: said, plan: step.plan });
}
