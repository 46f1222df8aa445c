import type { Identity } from '../../../server/raft/storage/meta/identity-storage.ts';
import { check } from './violation.ts';

/**
 * A disk that its group has gone on without serves nobody and talks to nobody, nor does one that is in
 * the middle of a planned reset.
 */
export function checkOpen({ peer, supersededBy, prepared, reset }: Identity, what: string): void {
  const phase = reset?.planned?.phase;
  const closedBy =
    (supersededBy && `superseded by ${supersededBy}`) ??
    (prepared && `prepared for plan ${prepared.planHash}`) ??
    (phase === 'closed' || phase === 'undoing' ? phase : undefined);
  check(closedBy === undefined, 'closed disk', () => `${peer} is ${String(closedBy)} and ${what}`);
}
