// The lineage of a restored group names the state that it began with. Every member stores the
// lineage, so any later backup can find its parent, whichever members and volumes remain.
import { createHash } from 'node:crypto';
import type { Ancestor, RestoreRequest } from '../../common/backup/manifest.ts';
import { Lineage } from '../../common/model/ids.ts';
import { rootOf } from '../../common/model/lineage-path.ts';

/** The state from which a group was restored. `tag` is the `tagOf` its group. */
export type ParentReference = { readonly tag: string; readonly index: number };

/**
 * Returns `ID-HASH`, followed by `-TAG-INDEX` if the request has a parent. The restore ID is
 * readable, so that the log shows why two members do not match.
 */
export function restoredLineage(request: RestoreRequest, voters: string): Lineage {
  const { restoreId, parent } = request;
  const content = request.files.map((file) => `${file.name} ${file.crc32c}`).join('\n');
  const position = `${request.lastIncludedIndex} ${request.lastIncludedTerm}`;
  const root = `${restoreId}-${hashOf(`${request.group}\n${position}\n${content}\n${voters}`)}`;
  return Lineage(parent === undefined ? root : `${root}-${tagOf(parent)}-${parent.index}`);
}

/** Returns what `restoredLineage` recorded in a lineage, or undefined if it has no parent. */
export function parentReferenceOf(lineage: string): ParentReference | undefined {
  const [, tag, index] = /-[0-9a-f]{16}-([0-9a-f]{8})-(\d{1,15})$/.exec(rootOf(lineage)) ?? [];
  return tag === undefined ? undefined : { tag, index: Number(index) };
}

/** Identifies one lineage of one group by 8 hex digits. */
export function tagOf({ clusterId, group, lineage }: Ancestor): string {
  return hashOf(JSON.stringify([clusterId, group, lineage])).slice(0, 8);
}

/** Returns the lineage of the backup of a raised state, which no server ever has. */
export function raisedLineage(restoreId: string, inputs: object): string {
  return `${restoreId}-raised-${hashOf(JSON.stringify(inputs))}`;
}

/** Returns whether a lineage is the `restoredLineage` or `raisedLineage` of a restore, or follows it. */
export function isOfRestore(lineage: string, restoreId: string): boolean {
  const rest = lineage.slice(restoreId.length);
  return lineage.startsWith(restoreId) && /^-(raised-)?[0-9a-f]{16}/.test(rest);
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}
