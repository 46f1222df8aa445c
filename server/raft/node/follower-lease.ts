import { CORE_DEFAULTS, type CoreOptions } from '../core/options.ts';
import type { IdentityStorage } from '../storage/meta/identity-storage.ts';

/** What decides how long a voter is loyal. */
export type LoyaltyOptions = Partial<
  Pick<CoreOptions, 'electionTimeoutMs' | 'clockDriftMaxMs' | 'leaderLease'>
>;

/** How long a lease may count on this member after a heartbeat, clock drift included; 0: not at all. */
function promisedMs(options: LoyaltyOptions): number {
  const { leaderLease, electionTimeoutMs, clockDriftMaxMs } = { ...CORE_DEFAULTS, ...options };
  return leaderLease ? electionTimeoutMs + clockDriftMaxMs : 0;
}

/**
 * The longest loyalty to keep on the disk: what was promised before holds after a restart with shorter
 * timeouts, for a leader cannot know of that.
 */
export function loyaltyToKeep(options: LoyaltyOptions, identity: IdentityStorage): number {
  return Math.max(promisedMs(options), identity.current().followerLeaseMs ?? 0);
}

/** Forgets an older promise that was longer, at the end of a run that has outlasted it. */
export async function forgetOldPromise(
  options: LoyaltyOptions,
  identity: IdentityStorage,
  ranMs: number,
): Promise<void> {
  const followerLeaseMs = promisedMs(options);
  const { followerLeaseMs: kept = 0 } = identity.current();
  if (kept <= followerLeaseMs || ranMs < kept) return;
  await identity.update({ followerLeaseMs }).catch(() => {
    // A longer promise than was made harms nobody.
  });
}
