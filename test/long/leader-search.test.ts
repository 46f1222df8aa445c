// Many clients look for a new leader on members that are short of processor time. It needs root.
import { expect, it } from '@jest/globals';
import { connect } from '../../client/index.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { CpuQuota } from '../support/processes/cpu-quota.ts';

const CLIENTS = 250;

it('serves every client after a failover, although their search could keep the survivors busy', async () => {
  await using running = new AsyncDisposableStack();
  const cluster = new ClusterProcess({ size: 3 });
  running.defer(() => cluster.stop());
  await cluster.start();
  const leader = await cluster.leader();
  const servers = cluster.servers.map(({ port }) => `127.0.0.1:${port}`).join(',');
  const clients = Array.from({ length: CLIENTS }, () =>
    running.use(connect({ servers, timeoutMs: 60_000 })),
  );
  for (const client of clients) await client.add('before', 1);

  for (const server of cluster.servers) {
    if (server !== leader) running.use(new CpuQuota(server.child.pid ?? NaN, { percent: 5 }));
  }
  await cluster.kill(leader);
  const results = await Promise.allSettled(clients.map((client) => client.add('after', 1)));

  expect(results.filter(({ status }) => status === 'fulfilled').length).toBe(CLIENTS);
  const values = results.map((one) => (one.status === 'fulfilled' ? one.value.value : undefined));
  expect(new Set(values).size).toBe(CLIENTS);
});
