import type { Observed } from '../observed.ts';
import { missingPods } from '../template/template-state.ts';

/**
 * Returns the ordinals of the members that may serve clients with another users file. That includes
 * those that do not respond, and pods that may exist although the cache lacks them. A pod without a
 * node has mounted nothing yet, so it will start with the current file.
 */
export function membersWithout(
  observed: Pick<Observed, 'statefulSet' | 'pods'>,
  revision: string,
): readonly number[] {
  const others = observed.pods
    .filter(({ node, report }) => node !== undefined && report?.usersRevision !== revision)
    .map(({ ordinal }) => ordinal);
  return [...others, ...missingPods(observed)].sort((a, b) => a - b);
}
