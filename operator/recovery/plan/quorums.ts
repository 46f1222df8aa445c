import { quorumOf } from '../../api/cluster/voters.ts';
import type { Voters } from '../inventory/inventory.ts';

/** Whether `members` are certain to form a quorum that can elect a leader and commit entries. */
export function canDecide({ voters, outgoing }: Voters, members: ReadonlySet<number>): boolean {
  return isQuorum(voters, members) && (outgoing.length === 0 || isQuorum(outgoing, members));
}

/**
 * Whether `members` might form a quorum. Unread members may have left a joint configuration or
 * never received it, so either half counts. Exactly half of the voters is enough too: one more
 * change, unknown to the others, could make them a quorum, because a single-voter change is
 * committed by the new configuration alone (dissertation §4.1).
 */
export function mayDecide({ voters, outgoing }: Voters, members: ReadonlySet<number>): boolean {
  return isHalf(voters, members) || isHalf(outgoing, members);
}

/**
 * Whether `members` might form a quorum after a scale-down that the removed members never learned
 * of. A scale-down removes the highest ordinals, down to `replicas`.
 */
export function mayDecideShrunk(
  votes: ReadonlySet<number>,
  replicas: number,
  members: ReadonlySet<number>,
): boolean {
  const all = [...votes].sort((a, b) => a - b);
  return all.some((_, size) => size >= replicas && isHalf(all.slice(0, size), members));
}

/**
 * Whether every committed entry is certain to be on one of `members`. This requires a majority of
 * the voters, or the others might have continued alone. In a joint configuration the new half
 * counts: it is part of every quorum from the joint entry on, and earlier commits precede that
 * entry.
 */
export function holdCommitted({ voters }: Voters, members: ReadonlySet<number>): boolean {
  return isQuorum(voters, members);
}

function isQuorum(voters: readonly number[], members: ReadonlySet<number>): boolean {
  return voters.length > 0 && countOf(voters, members) >= quorumOf(voters.length);
}

function isHalf(voters: readonly number[], members: ReadonlySet<number>): boolean {
  return voters.length > 0 && countOf(voters, members) * 2 >= voters.length;
}

function countOf(voters: readonly number[], members: ReadonlySet<number>): number {
  return voters.filter((ordinal) => members.has(ordinal)).length;
}
