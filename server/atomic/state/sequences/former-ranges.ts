// The ranges that a restore has found, and those of rules that have ended. A rule that is added later
// must start above them, also if the group's destination lacks them.
import { byPrefix } from '../../../../common/backup/sequence-rules.ts';
import { largest, overlaps, type KeyPrefix } from '../../../../common/counters/sequences.ts';

type End = KeyPrefix & { readonly to: bigint };

/** `othersTo` is the largest end that did not fit in `ends`. It applies to every prefix. */
export type FormerRanges = { readonly ends: End[]; readonly othersTo: bigint };

export const NO_FORMER_RANGES: FormerRanges = { ends: [], othersTo: 0n };

const ENDS_MAX = 256;

/** Adds ends. The smallest ones lose their prefixes first, because they make other rules skip the least. */
export function withEnds(former: FormerRanges, added: readonly End[]): FormerRanges {
  const byName = new Map<string, End>();
  for (const { keyspace, prefix, to } of [...former.ends, ...added]) {
    const name = `${keyspace} ${prefix}`;
    if (to > (byName.get(name)?.to ?? 0n)) byName.set(name, { keyspace, prefix, to });
  }
  const ends = [...byName.values()].sort((a, b) => Number(b.to - a.to) || byPrefix(a, b));
  return {
    ends: ends.slice(0, ENDS_MAX),
    othersTo: largest(former.othersTo, ends[ENDS_MAX]?.to ?? 0n),
  };
}

/** Returns the number up to which keys under a prefix may have issued numbers, or 0. */
export function formerEndFor(rule: KeyPrefix, { ends, othersTo }: FormerRanges): bigint {
  return largest(othersTo, ...ends.filter((end) => overlaps(end, rule)).map(({ to }) => to));
}
