import type { Pausable } from '../../../server/atomic/state/pausable.ts';

/** Runs work on the state to its end without a pause, and returns its result. */
export function withoutPauses<Result>(work: Pausable<Result>): Result {
  let next = work.next();
  while (next.done !== true) next = work.next();
  return next.value;
}
