import type { RaftState } from '../../../server/raft/core/state.ts';
import { check } from './violation.ts';

/** Checks that a leader steps down once its own removal is committed (§6). */
export function checkMayLead({ options, role, configurations, commitIndex }: RaftState): void {
  if (role.type !== 'leader') return;
  const { index, configuration } = configurations.latest();
  check(
    index > commitIndex ||
      configuration.outgoing !== undefined ||
      configuration.voters.has(options.id),
    'removed leader',
    () => `${options.id} still leads after its removal at ${index} is committed`,
  );
}

/**
 * Checks that a leader accepts no tasks during a transfer, so the transferee can catch up (§3.10).
 */
export function checkTransfer({ options, role }: RaftState, wasTransferring: boolean): void {
  check(
    !wasTransferring || role.type !== 'leader' || role.transfer === undefined,
    'leadership transfer',
    () => `${options.id} appends tasks during a leadership transfer`,
  );
}

/**
 * Checks that a leader does not use its lease during a transfer: the transferee does not wait for
 * the lease to expire (§6.4.1).
 */
export function checkLease({ options }: RaftState, wasTransferring: boolean): void {
  check(
    !wasTransferring,
    'leader lease',
    () => `${options.id} serves a read by lease during a leadership transfer`,
  );
}
