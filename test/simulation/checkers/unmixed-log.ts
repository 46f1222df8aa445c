import type { LogId, PeerId } from '../../../common/model/ids.ts';
import type { LogMatching } from './log-matching.ts';
import { check } from './violation.ts';

/**
 * Checks that a follower appends only entries that its lineage inherited or that a leader of its
 * lineage wrote.
 */
export function checkOrigin(written: LogMatching, server: PeerId, id: LogId): void {
  check(
    written.entry(id) !== undefined,
    'unmixed log',
    () => `${server} appends entry ${id.term}/${id.index}, which no leader of its lineage wrote`,
  );
}
