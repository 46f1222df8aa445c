import { MemoryCgroup } from '../../support/processes/memory-cgroup.ts';
import type { AtomicraftOptions } from '../systems/atomicraft-servers.ts';
import { addKeys, LONG_TTL_MS } from '../systems/named-keys.ts';
import { atomicraft } from '../systems/targets.ts';

const POD_BYTES = 2 ** 30;
const SAMPLE_KEYS = 1_000;

/**
 * Returns the default budget of a server in a cgroup of 1 GiB, divided by what it charges for a key.
 *
 * @throws Error without root or memory cgroups.
 */
export async function keysOfPod(
  options: Pick<AtomicraftOptions, 'program'> & { readonly stop: AbortSignal },
): Promise<number> {
  if (process.getuid?.() !== 0)
    throw new Error('--footprint creates a memory cgroup; run it as root');
  await using running = new AsyncDisposableStack();
  const { hosts } = running.use(new MemoryCgroup(POD_BYTES));
  const { servers, client } = await atomicraft(running, { ...options, servers: 1, hosts });
  await addKeys(client, { from: 0, to: SAMPLE_KEYS, ttlMs: LONG_TTL_MS }, options.stop);
  const { cluster } = servers;
  const budgetBytes = await cluster.metric(cluster.server(0), 'atomic_memory_budget_bytes');
  const usedBytes = await cluster.metric(cluster.server(0), 'atomic_memory_used_bytes');
  return Math.floor(budgetBytes / (usedBytes / SAMPLE_KEYS));
}
