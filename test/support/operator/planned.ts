import { diagnose } from '../../../operator/cluster/diagnose/diagnose.ts';
import { plan } from '../../../operator/cluster/plan/plan.ts';
import { knownStall } from '../../../operator/cluster/status/conditions.ts';
import type { Observed } from '../../../operator/observation/observed.ts';
import type { ClusterProblemKind } from '../../../operator/api/conditions/problem-kinds.ts';
import { statusOf } from '../../../operator/cluster/status/status.ts';
import { problemText } from './problems.ts';

/** Returns the plan for an observation, with the reason and message of Stalled if a problem sets it. */
export function planned(observed: Observed) {
  const problems = diagnose(observed);
  const next = plan(observed, problems);
  return { ...next, stalled: knownStall(observed, next, problems) };
}

/** Returns the messages and remedies of these problems in the status for an observation. */
export function problemOf(observed: Observed, ...kinds: readonly ClusterProblemKind[]): string {
  return problemText(statusOf(observed, plan(observed)), ...kinds);
}
