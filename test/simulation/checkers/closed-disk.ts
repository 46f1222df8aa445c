import type { Identity } from '../../../server/raft/storage/meta/identity-storage.ts';
import { check } from './violation.ts';

/**
 * Checks that a server which performs the action `what` is neither superseded nor in the middle of
 * a planned reset.
 */
export function checkOpen({ peer, supersededBy, prepared, reset }: Identity, what: string): void {
  const phase = reset?.planned?.phase;
  const closedBy =
    (supersededBy && `superseded by ${supersededBy}`) ??
    (prepared && `prepared for plan ${prepared.planHash}`) ??
    (phase === 'closed' || phase === 'undoing' ? phase : undefined);
  check(closedBy === undefined, 'closed disk', () => `${peer} is ${String(closedBy)} and ${what}`);
}
