import { assert, fail } from './assert.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import type { Configuration } from './membership.ts';

type Voters = Pick<Configuration, 'voters' | 'outgoing'>;

/**
 * Returns the highest value that a majority has reached: the commit index for match indexes (§5.3),
 * or the confirmed round for acknowledged rounds (dissertation §6.4). In joint consensus, a
 * majority of each half must have reached it (§6).
 */
export function quorumValue(configuration: Voters, valueOf: (peer: PeerId) => number): number {
  const incoming = majorityValue(configuration.voters, valueOf);
  if (configuration.outgoing === undefined) return incoming;
  return Math.min(incoming, majorityValue(configuration.outgoing, valueOf));
}

/** Whether the peers that satisfy `holds` form a majority (of both halves, in joint consensus). */
export function hasQuorum(configuration: Voters, holds: (peer: PeerId) => boolean): boolean {
  return quorumValue(configuration, (peer) => (holds(peer) ? 1 : 0)) === 1;
}

function majorityValue(voters: ReadonlySet<PeerId>, valueOf: (peer: PeerId) => number): number {
  assert(voters.size > 0, 'cannot compute a quorum: there are no voters');
  // This runs for every response. For so few values, insertion sort is faster than Array.sort.
  const descending: number[] = [];
  for (const voter of voters) {
    const value = valueOf(voter);
    let at = descending.length;
    for (; at > 0; at--) {
      const before = descending[at - 1];
      if (before === undefined || before >= value) break;
      descending[at] = before;
    }
    descending[at] = value;
  }
  // The middle element and all larger ones before it make up a majority.
  const value = descending[Math.floor(voters.size / 2)];
  if (value === undefined) fail(`only ${descending.length} values for ${voters.size} voters`);
  return value;
}
