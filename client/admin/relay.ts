import type { ConnectionPool } from '../connection/connection-pool.ts';

/** A member that takes longer to connect is called through another one. */
const PROBE_TIMEOUT_MS = 1_000;

/**
 * Returns one of `candidates` that can relay a call to `address`. Returns undefined if `address` is
 * reachable, or if no candidate is.
 */
export async function findRelay(
  pool: ConnectionPool,
  address: string,
  candidates: readonly string[],
): Promise<string | undefined> {
  const others = candidates.filter((candidate) => candidate !== address);
  if (others.length === 0 || (await pool.reachable(address, PROBE_TIMEOUT_MS))) return undefined;
  const probes = others.map(async (other) => {
    if (await pool.reachable(other, PROBE_TIMEOUT_MS)) return other;
    throw new Error(`${other} cannot be reached`);
  });
  return Promise.any(probes).catch(() => undefined);
}
