import type { Plan } from './action.ts';
import type { Observed } from '../../observation/observed.ts';
import { planBootstrap } from './bootstrap.ts';
import { planClaims } from './claims.ts';
import { planCopiedVolumes } from './copied-volumes.ts';
import { planChangeInFlight, planFence } from './fence.ts';
import { planHistoryConflict } from './history-conflict.ts';
import { withInvalidReports } from './invalid-reports.ts';
import { withObstacles } from './obstacles.ts';
import { planPodRepair } from './pod-repair.ts';
import { planHibernation, planLineage, planPods, planWithoutLeader } from './presence.ts';
import { planRecovering } from './recovering.ts';
import { withSpecRejection } from './rejected-spec.ts';
import { planReplacement } from './replacement.ts';
import { planRestore } from './restore/restore.ts';
import { planRoll, planRollBack } from './roll.ts';
import { planRoomForVoter } from './room.ts';
import { planScale, planScaleDownFirst } from './scale.ts';
import { planFullDisks, planVolumes } from './volumes.ts';
import { REQUEUE_IDLE_MS } from './waiting.ts';

/** Planning steps in priority order, preconditions first. The first to return a plan wins. */
const STEPS: readonly ((observed: Observed) => Plan | undefined)[] = [
  planNothing,
  planHibernation,
  planRestore,
  planCopiedVolumes,
  planBootstrap,
  planLineage,
  planPods,
  planRecovering,
  planHistoryConflict,
  planRollBack,
  planRoomForVoter,
  planWithoutLeader,
  planFullDisks,
  planFence,
  planChangeInFlight,
  planPodRepair,
  planReplacement,
  planScaleDownFirst,
  planRoll,
  planScale,
  planClaims,
  planVolumes,
];

/**
 * Returns the next step from the observed state towards the desired state. The function is pure, so
 * after a crash the next observation yields the same step or the one after it.
 */
export function plan(observed: Observed): Plan {
  return withSpecRejection(observed, withInvalidReports(observed, nextStep(observed)));
}

function nextStep(observed: Observed): Plan {
  for (const step of STEPS) {
    const next = step(observed);
    if (next !== undefined) return withObstacles(observed, next);
  }
  return withObstacles(observed, { requeueAfterMs: REQUEUE_IDLE_MS });
}

/** Plans no change while the cluster is being deleted or is paused. */
function planNothing({ deleting, spec }: Observed): Plan | undefined {
  return deleting || spec.paused ? { requeueAfterMs: REQUEUE_IDLE_MS } : undefined;
}
