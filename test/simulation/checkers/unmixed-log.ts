import type { LogId, PeerId } from '../../../proto/model/ids.ts';
import type { LogMatching } from './log-matching.ts';
import { check } from './violation.ts';

/**
 * No log mixes histories: a follower takes only what a leader of its own history has written, or what
 * this history began with.
 */
export function checkOrigin(written: LogMatching, server: PeerId, id: LogId): void {
  check(
    written.entry(id) !== undefined,
    'unmixed log',
    () =>
      `${server} takes entry ${id.term}/${id.index}, which no leader of its history has written`,
  );
}
