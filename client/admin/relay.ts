import type { ClientReadableStream, Metadata } from '@grpc/grpc-js';
import type { BackupResponse } from '../../proto/gen/atomic/v1/atomic.ts';
import { RELAY_METADATA } from '../../proto/model/relay.ts';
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

/**
 * Yields the chunks of a backup of `source` that was requested through `relay`.
 *
 * @throws Error if `relay` is an older server, which would send its own data instead.
 */
export async function* relayedBackup(
  stream: ClientReadableStream<BackupResponse>,
  relay: string,
  source: string,
): AsyncGenerator<BackupResponse> {
  let headers: Metadata | undefined;
  stream.once('metadata', (received: Metadata) => (headers = received));
  for await (const chunk of stream as AsyncIterable<BackupResponse>) {
    if (headers?.get(RELAY_METADATA).length !== 1) {
      const text = `${source} cannot be reached, and ${relay} is too old to relay a backup`;
      throw new Error(`${text}; upgrade it, or back it up with --peer ${relay}`);
    }
    yield chunk;
  }
}
