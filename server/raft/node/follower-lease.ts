import { CORE_DEFAULTS, type CoreOptions } from '../core/options.ts';
import type { IdentityStorage } from '../storage/meta/identity-storage.ts';

/** The options that determine the length of the follower lease. */
export type FollowerLeaseOptions = Partial<
  Pick<CoreOptions, 'electionTimeoutMs' | 'clockDriftMaxMs' | 'leaderLease'>
>;

/** How long this member withholds its vote after a heartbeat, including drift; 0 without leases. */
function configuredLeaseMs(options: FollowerLeaseOptions): number {
  const { leaderLease, electionTimeoutMs, clockDriftMaxMs } = { ...CORE_DEFAULTS, ...options };
  return leaderLease ? electionTimeoutMs + clockDriftMaxMs : 0;
}

/**
 * Returns the follower lease to persist: the longest one granted so far. It must hold after a
 * restart with shorter timeouts, because the leader does not know about the restart.
 */
export function leaseToPersist(options: FollowerLeaseOptions, identity: IdentityStorage): number {
  return Math.max(configuredLeaseMs(options), identity.current().followerLeaseMs ?? 0);
}

/** Shortens the persisted lease at shutdown, if the node has run longer than the old lease. */
export async function shortenPersistedLease(
  options: FollowerLeaseOptions,
  identity: IdentityStorage,
  ranMs: number,
): Promise<void> {
  const followerLeaseMs = configuredLeaseMs(options);
  const { followerLeaseMs: kept = 0 } = identity.current();
  if (kept <= followerLeaseMs || ranMs < kept) return;
  await identity.update({ followerLeaseMs }).catch(() => {
    // Keeping the longer lease is safe.
  });
}
