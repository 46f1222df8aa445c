import type { RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';

const HINTS_MAX = 16;

/**
 * Returns the lossless alternatives to a recovery, one sentence per missing voter. A volume copy
 * qualifies only if it was taken after the last write: an older copy lacks entries that its member
 * acknowledged, so a majority that includes it may lack them too.
 */
export function findLosslessAlternatives(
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
      return `wait for ${name}, or fix what keeps its pod from running: ${reason}`;
    case 'Silent':
      return `bring ${name} back: ${reason}`;
    case 'Corrupt':
      return `replace the volume of ${name} with a copy taken after its last write, if there is one: ${reason}`;
    case 'Empty':
    case 'Lost':
      return `restore the volume of ${name}, or a copy taken after its last write: ${reason}`;
  }
}
