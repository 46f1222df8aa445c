import type { Steps } from '../../../server/atomic/state/steps.ts';

/** Runs work on the state to its end without a pause, and returns its result. */
export function allSteps<Result>(steps: Steps<Result>): Result {
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  return step.value;
}
