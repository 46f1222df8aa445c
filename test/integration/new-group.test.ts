import { afterAll, describe, expect, it } from '@jest/globals';
import { connect } from '../../client/atomic-client.ts';
import { leasePorts } from '../support/network/port-lease.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { RawClient } from '../support/resp/raw-client.ts';

const ports = leasePorts();
const MIB = 1 << 20;
const CONF = [0, 1, 2].map((number) => `127.0.0.1:${ports.at(number)}`).join(',');

// The third voter is in --conf, but is never started.
const cluster = new ClusterProcess({
  size: 2,
  ports,
  resp: true,
  flagsOf: (number) => [`--conf=${CONF}`, `--memory_budget_mib=${number + 1}`],
});

async function budgetBecomes(bytes: number): Promise<void> {
  for (const server of cluster.servers) {
    await cluster.until(`the budget is ${bytes} bytes`, async () => {
      const metrics = await (await cluster.http(server, '/metrics'))?.text();
      return metrics?.includes(`atomic_memory_budget_bytes{group="Atomic"} ${bytes}\n`) === true;
    });
  }
}

afterAll(async () => {
  await cluster.stop();
});

describe('a new group with a voter that was never started', () => {
  it('serves operations of the newest format as its first calls', async () => {
    await cluster.start();
    const replies = cluster.servers.map(async ({ number }) => {
      using redis = await RawClient.connect(cluster.server(number).respPort);
      return await redis.call('MSET', 'a', '1', 'b', 'text');
    });
    expect(await Promise.all(replies)).toEqual(['+OK\r\n', '+OK\r\n']);
    await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
    expect(await client.add('views', 1n)).toMatchObject({ value: 1n });
  });

  it("rejects new keys at the smallest member's budget, until that is raised", async () => {
    await budgetBecomes(MIB);
    await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
    const nameOf = (number: number): string => String(number).padStart(500, 'x');
    await Promise.allSettled(Array.from({ length: 1_400 }, (_, at) => client.add(nameOf(at), 1n)));
    await expect(client.add(nameOf(9_999), 1n)).rejects.toThrow(/memory budget/);
    expect(await client.add('views', 1n)).toMatchObject({ value: 2n });

    await cluster.kill(cluster.server(0), 'SIGTERM');
    cluster.restart(cluster.server(0), ['--memory_budget_mib=3']);
    await budgetBecomes(2 * MIB);
    expect(await client.add(nameOf(9_999), 1n)).toMatchObject({ value: 1n });
  });
});
