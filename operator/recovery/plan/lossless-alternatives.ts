import type { RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';

const HINTS_MAX = 16;

/**
 * What a person can try first, which loses nothing; one sentence for each member that is missing. An older
 * copy of a volume has forgotten what its member acknowledged, and a majority with it may lack that.
 */
export function cheaperWays(
  replicas: readonly RecoveryReplica[],
  votes: ReadonlySet<string>,
): string[] {
  return replicas
    .filter(({ name }) => votes.has(name))
    .flatMap((replica) => hintOf(replica) ?? [])
    .slice(0, HINTS_MAX);
}

function hintOf({ name, state, reason }: RecoveryReplica): string | undefined {
  switch (state) {
    case 'Read':
      return reason === '' ? undefined : `copy the volume of ${name} now: ${reason}`;
    case 'Superseded':
      return undefined;
    case 'Starting':
      return `wait for ${name}, or mend what keeps its pod from running: ${reason}`;
    case 'Silent':
      return `bring ${name} back: ${reason}`;
    case 'Corrupt':
      return `put a copy of the volume of ${name} in its place, if one was made after its last write: ${reason}`;
    case 'Empty':
    case 'Lost':
      return `bring the volume of ${name} back, or a copy made after its last write: ${reason}`;
  }
}
