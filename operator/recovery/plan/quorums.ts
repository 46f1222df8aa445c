import { quorumOf } from '../../observation/membership.ts';
import type { DiskReport } from '../inventory/inventory.ts';

/** Who votes, by ordinal; `outgoing` is empty outside of a joint configuration. */
export type Voters = Pick<DiskReport, 'voters' | 'outgoing'>;

/** Whether `members` can certainly decide by themselves: elect a leader, commit an entry. */
export function canDecide({ voters, outgoing }: Voters, members: ReadonlySet<number>): boolean {
  return isQuorum(voters, members) && (outgoing.length === 0 || isQuorum(outgoing, members));
}

/**
 * Whether `members` may be able to decide by themselves. Those that were not read may have left a
 * joint configuration for the new one, or never have heard of it: a quorum of either half is enough.
 * So is half of the voters: one more change, of which the others need not have heard, makes them a
 * quorum, for a change of one voter is committed by the new configuration alone (dissertation §4.1).
 */
export function mayDecide({ voters, outgoing }: Voters, members: ReadonlySet<number>): boolean {
  return isHalf(voters, members) || isHalf(outgoing, members);
}

/**
 * Whether `members` may be able to decide since others were scaled away who never heard of it: those with
 * the highest ordinals, down to `replicas`.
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
 * Whether whatever was committed is certainly on one of `members`: a majority of the voters, since the
 * others might go on by themselves otherwise. Of a joint configuration the new half counts: it takes part
 * in every decision from the joint entry on, also once the old half has been left, and what was committed
 * before is in front of that entry.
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
