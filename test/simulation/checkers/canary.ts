import type { Result } from '../../../common/counters/results.ts';
import { check } from './violation.ts';

/**
 * The counter that memory faults corrupt. It is written once and only scans read it. A member can
 * return a corrupt value until its next check, so clients do not verify this counter.
 */
export const CANARY = { key: 77n, value: 0x5a5a_5a5an } as const;

/** Checks the canary of a member whose own memory is intact. */
export function checkCanary(peer: string, result: Result | undefined): void {
  check(
    result?.value === CANARY.value || result?.value === 0n,
    'corruption spreads',
    () => `${peer} has loaded the corrupt value ${String(result?.value)}`,
  );
}
