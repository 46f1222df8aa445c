import { createHash } from 'node:crypto';
import { Lineage, type Incarnation, type PeerId } from '../../../common/model/ids.ts';
import { afterPlainReset, LINEAGE_LENGTH_MAX } from '../../../common/model/lineage-path.ts';
import { peersText } from '../../../common/model/peer-id.ts';
import { RaftError } from '../../../common/model/error.ts';

/** Returns the lineage of a new group. It is the same on every member with the same `voters`. */
export function firstLineage(group: string, voters: ReadonlySet<PeerId>): Lineage {
  return digest(`first\n${group}\n${peersText(voters)}`);
}

/**
 * Returns the lineage of a new group with one voter. No other member has to derive it, so it
 * depends on the disk, and a group that is created again at the same address gets another one.
 */
export function soleFounderLineage(incarnation: Incarnation): Lineage {
  return digest(`founder\n${incarnation}`);
}

/**
 * Returns the lineage after a reset_peers. It is the same on every survivor with the same `voters`.
 *
 * @throws RaftError EINVAL if the lineage path would become too long.
 */
export function lineageAfterReset(
  before: Lineage | undefined,
  voters: ReadonlySet<PeerId>,
): Lineage {
  if (before === undefined) return digest(`reset\n\n${peersText(voters)}`);
  const after = afterPlainReset(before, leafOf(voters));
  if (after.length <= LINEAGE_LENGTH_MAX) return after;
  const advice = 'create a new group from a backup of its data';
  throw new RaftError('EINVAL', `this group has been reset too often: ${advice}`);
}

/** Whether a lineage was started by a reset_peers to these voters. */
export function beganWithReset(lineage: Lineage, voters: ReadonlySet<PeerId>): boolean {
  return (
    lineage === lineageAfterReset(undefined, voters) ||
    lineage.endsWith(afterPlainReset(Lineage(''), leafOf(voters)))
  );
}

function leafOf(voters: ReadonlySet<PeerId>): string {
  return digest(`reset\n${peersText(voters)}`).slice(0, LEAF_LENGTH);
}

const LEAF_LENGTH = 16;

function digest(text: string): Lineage {
  return Lineage(createHash('sha256').update(text).digest('hex').slice(0, 32));
}
