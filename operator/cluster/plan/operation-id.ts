import { createHash } from 'node:crypto';

/**
 * Derives the ID of a membership change from its content. An operator that plans the same change
 * again, after a crash or a failover, retries the operation instead of starting a second one.
 */
export function operationId(
  clusterId: string,
  configurationIndex: number,
  peers: readonly string[],
): string {
  const text = [clusterId, String(configurationIndex), ...[...peers].sort()].join('\n');
  return createHash('sha256').update(text).digest('hex').slice(0, 32);
}
