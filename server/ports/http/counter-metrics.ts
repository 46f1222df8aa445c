import type { ClockSkews } from '../../atomic/clock-skews.ts';
import type { RouterStats } from '../../atomic/forwarding/router.ts';
import type { OperationCounts } from '../../atomic/service/operation-counts.ts';
import type { AtomicState } from '../../atomic/state/atomic-state.ts';
import type { ScrapedMetric } from './scraped-metrics.ts';
import { remainderOf, type SequenceStatus } from '../../../common/counters/sequences.ts';
import type { Calls } from '../calls/calls.ts';

/** The counter service of one group on this server. */
export type CounterMeasurements = {
  readonly group: string;
  readonly state: Pick<
    AtomicState,
    'settings' | 'timeMs' | 'usage' | 'keyspaces' | 'sequences' | 'expiredReservations'
  >;
  readonly counts: OperationCounts;
  readonly calls: Calls;
  readonly clockSkews: ReturnType<ClockSkews['list']>;
  readonly appliedOperations: number;
  readonly lockWaiters: number;
  readonly routing: RouterStats;
};

export const STATE_METRICS: readonly ScrapedMetric<CounterMeasurements['state']>[] = [
  [
    'atomic_counters',
    'Keys, including expired ones that have not been reclaimed.',
    (state) => state.usage().keys,
  ],
  ['atomic_expiring_counters', 'Keys that have a TTL.', (state) => state.usage().expiringKeys],
  [
    'atomic_memory_used_bytes',
    'Logical size of the keys and reservations, which the memory budget limits.',
    (state) => state.usage().keyBytes,
  ],
  [
    'atomic_memory_budget_bytes',
    'Replicated memory budget. Absent until the first leader commits it.',
    (state) => state.settings?.memoryBudgetBytes,
  ],
  [
    'atomic_memory_allocated_bytes',
    'Memory that this member has allocated for keys and request IDs.',
    (state) => state.usage().allocatedBytes,
  ],
  [
    'atomic_reservations',
    'Reservations that have not ended.',
    (state) => state.usage().reservations,
  ],
  [
    'atomic_reservation_used_bytes',
    'Logical size of the reservations. It is part of atomic_memory_used_bytes.',
    (state) => state.usage().reservationBytes,
  ],
  [
    'atomic_expired_reservations_total',
    'Reservations that have expired instead of being settled.',
    (state) => state.expiredReservations,
  ],
  [
    'atomic_forgotten_settlements_total',
    'Settlements that were forgotten within the request window, because their memory was full.',
    ({ keyspaces }) => keyspaces.forgottenSettlements,
  ],
  ['atomic_request_ids', 'Remembered request IDs.', (state) => state.usage().requestIds],
  [
    'atomic_request_used_bytes',
    'Logical size of the request IDs and their results.',
    (state) => state.usage().requestBytes,
  ],
  [
    'atomic_request_capacity_bytes',
    'Replicated capacity of the request table. Absent until the first leader commits it.',
    (state) => state.settings?.requestBytesMax,
  ],
  [
    'atomic_request_window_seconds',
    'Time for which a request ID is remembered. Absent until the first leader commits it.',
    ({ settings }) => settings && settings.requestWindowMs / 1_000,
  ],
  ['atomic_sessions', 'Open client sessions.', (state) => state.usage().sessions],
  [
    'atomic_session_used_bytes',
    'Logical size of the sessions of clients and members, with their results.',
    (state) => state.usage().sessionBytes,
  ],
  [
    'atomic_keyspace_used_bytes',
    "Logical size of a keyspace's keys, reservations, request IDs and client sessions.",
    ({ keyspaces }) =>
      keyspaces.summaries().map(({ name, usedBytes }) => [name, usedBytes] as const),
    ['keyspace'],
  ],
  [
    'atomic_keyspace_limit_bytes',
    'Active memory limit of a keyspace. Absent if it shares the remainder of the budget.',
    ({ keyspaces }) => keyspaces.plan.limits,
    ['keyspace'],
  ],
  [
    'atomic_sequence_remaining',
    "Numbers that the largest key of a rule can issue before its next range, rounded down to half a step, a tenth of a step, 1 or 0. Absent before a new rule's first range.",
    ({ sequences }) =>
      sequences.rules.map((rule) => [rule.keyspace, rule.prefix, coarseRemainder(rule)] as const),
    ['keyspace', 'prefix'],
  ],
  [
    'atomic_sequence_step',
    'Size of the ranges of a rule of sequences.',
    ({ sequences }) =>
      sequences.rules.map(({ keyspace, prefix, step }) => [keyspace, prefix, step] as const),
    ['keyspace', 'prefix'],
  ],
  ['atomic_group_time_seconds', 'Last applied group time.', (state) => state.timeMs / 1_000],
];

export const SERVICE_METRICS: readonly ScrapedMetric<CounterMeasurements>[] = [
  ['atomic_applied_operations_total', 'Operations applied.', (group) => group.appliedOperations],
  [
    'atomic_keyspace_operations_total',
    'Results of the writes that this member proposed and of the reads that it served.',
    ({ counts }) => counts.results(),
    ['keyspace', 'kind', 'status'],
  ],
  [
    'atomic_keyspace_rejections_total',
    'Attempts that this member rejected without proposing them, including retried ones.',
    ({ counts }) => counts.rejections(),
    ['keyspace', 'reason'],
  ],
  [
    'atomic_keyspace_script_seconds_total',
    'Time for which this member has evaluated scripts and transactions as the leader.',
    ({ counts }) => counts.scriptSeconds(),
    ['keyspace'],
  ],
  [
    'atomic_forwarded_calls_total',
    'Calls sent to the leader, including resent ones. A batch of operations is one call.',
    ({ routing }) => routing.forwarded,
  ],
  [
    'atomic_resent_calls_total',
    'Calls other than reads that were sent again after a failed attempt.',
    ({ routing }) => routing.resent,
  ],
  [
    'atomic_held_calls',
    'Calls that are waiting for a leader or for their next attempt.',
    ({ routing }) => routing.held,
  ],
  [
    'atomic_lock_waiters',
    'Callers that are waiting for a lock. Only the leader has any.',
    (group) => group.lockWaiters,
  ],
  [
    'atomic_clock_skew_seconds',
    "How far a member's wall clock is ahead of the leader's. Only the leader measures it.",
    ({ clockSkews }) => clockSkews.map(({ peer, skewMs }) => [peer, skewMs / 1_000] as const),
    ['peer'],
  ],
];

/**
 * Rounds a remainder down to the thresholds of AtomicSequenceRunningOut, and to whether any number is
 * left. Metrics need no login, and the exact remainder would reveal the sequence's value.
 */
function coarseRemainder(rule: SequenceStatus): number | undefined {
  const remainder = remainderOf(rule);
  if (remainder === undefined) return undefined;
  const levels = [Math.ceil(rule.step / 2), Math.ceil(rule.step / 10), 1];
  return levels.find((level) => remainder >= level) ?? 0;
}
