import assert from 'node:assert/strict';
import type { OldStatus } from './old-code.ts';

export type Member = { readonly directory: string; readonly status: OldStatus };

/**
 * Returns the member that the others would elect, whose log therefore has every acknowledged write.
 *
 * @throws Error if the members belong to several groups, or are not a majority of theirs.
 */
export function mostUpToDate(members: readonly Member[]): Member {
  const best =
    members
      .toSorted(
        ({ status: a }, { status: b }) => a.lastTerm - b.lastTerm || a.lastIndex - b.lastIndex,
      )
      .at(-1) ?? assert.fail('there is no member');
  const { identity, configuration } = best.status;
  const diverged = members.find(({ status }) => status.identity.lineage !== identity.lineage);
  if (diverged !== undefined) {
    const text = `${diverged.directory} and ${best.directory} do not have the same history`;
    throw new Error(`${text}; give only the members of one group`);
  }
  const { voters, outgoing = voters, incarnations } = configuration.configuration;
  // A disk that has replaced a voter's disk lacks the writes which that voter acknowledged.
  const present = new Set(
    members
      .map(({ status }) => ({ peer: status.peer, disk: status.identity.incarnation }))
      .filter(({ peer, disk }) => (incarnations.get(peer) ?? disk) === disk)
      .map(({ peer }) => peer),
  );
  for (const half of [voters, outgoing]) {
    const absent = [...half].filter((peer) => !present.has(peer));
    if (2 * absent.length < half.size) continue;
    throw new Error(
      `the directories are not a majority of the ${half.size} voters, so they may lack acknowledged ` +
        `writes; add those of other voters (${absent.join(', ')}), or give a backup`,
    );
  }
  return best;
}
