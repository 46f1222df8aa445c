import type { SequenceStatus } from '../../../common/counters/sequences.ts';

export const ORDERS = { keyspace: 'shop', prefix: 'orders', step: 1_000 } as const;

/** Returns what a leader lists for `ORDERS`; by default it has an unused first range. */
export function listed(more: Partial<SequenceStatus> = {}): SequenceStatus {
  return {
    ...ORDERS,
    state: 'open',
    token: 'token',
    isRecorded: true,
    floor: 0n,
    ceiling: 1_000n,
    highest: 0n,
    ...more,
  };
}
