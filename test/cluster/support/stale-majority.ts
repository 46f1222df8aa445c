import { expect } from '@jest/globals';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { copyVolume } from './disks.ts';

/**
 * Lets older copies of two volumes form a majority in which counter 8 is 20, while counters-1 keeps
 * the acknowledged value 120. Resolves when the operator has seen the conflict of that member.
 */
export async function loseWriteOfMajority(cluster: ClusterUnderTest): Promise<void> {
  await cluster.operation('counters-0', 'exchange', '8', '20');
  const putBack = [await copyVolume(cluster, 0), await copyVolume(cluster, 2)];
  await cluster.operation('counters-1', 'exchange', '8', '120');
  // As the leader, the intact member knows that the write is committed.
  await cluster.transferLeadership(1);
  await cluster.kill('counters-1', 'STOP');
  await Promise.all(putBack.map((restore) => restore()));
  expect(await cluster.valueOf('8')).toBe('20');
  await cluster.kill('counters-1', 'CONT');

  await cluster.eventually('counters-1 reports the conflict', async () => {
    return (await cluster.status()).members?.[1]?.state === 'HistoryConflict';
  });
}
