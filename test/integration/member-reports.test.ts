import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { ReplicaClient } from '../../client/admin/index.ts';
import {
  diskSchema,
  rulesSchema,
  statusSchema,
} from '../../operator/observation/group/member-reports.ts';
import { ClusterProcess, type ServerProcess } from '../support/processes/cluster-process.ts';

const timeoutMs = 60_000;
const RULE = { keyspace: 'shop', prefix: 'orders', step: 100 };
const flags = [`--sequences=${JSON.stringify([RULE])}`];
const cluster = new ClusterProcess({ size: 2, flags });

beforeAll(() => cluster.start());
afterAll(() => cluster.stop());

function clientOf({ port }: ServerProcess): ReplicaClient {
  const address = `127.0.0.1:${String(port)}`;
  return new ReplicaClient({ address, group: 'Atomic', authSecret: () => '' });
}

it("keeps every field of real servers' reports within the operator's limits", async () => {
  const empty = cluster.addServer();
  await cluster.until('it responds', async () => (await cluster.http(empty, '/')) !== undefined);
  const leader = await cluster.leader();
  for (const server of cluster.servers) {
    using client = clientOf(server);
    const status = await client.status({ linearizable: server === leader, timeoutMs });
    // Only other members read `saturated`.
    expect(statusSchema.parse(status)).toEqual({ ...status, saturated: undefined });
    const disk = await client.replica({ verify: true, timeoutMs });
    expect(diskSchema.parse(disk)).toEqual(disk);
  }
});

it("serves the operator's calls about sequences", async () => {
  using client = clientOf(await cluster.leader());
  const rules = await client.listSequences(timeoutMs);
  expect(rules).toMatchObject([{ ...RULE, state: 'closed' }]);
  expect(rulesSchema.safeParse(rules).success).toBe(true);
  await client.closeSequences(timeoutMs);
  expect((await client.listSequences(timeoutMs))[0]?.token).not.toBe(rules[0]?.token);
  const { lineage } = await client.status({ linearizable: false, timeoutMs });
  const raises = [{ keyspace: 'shop', prefix: 'visits', amount: '5' }];
  await client.prepareReopening({ lineage, raises }, timeoutMs);
  await expect(client.prepareReopening({ lineage: 'other', raises }, timeoutMs)).rejects.toThrow(
    'commit the reset',
  );
});

it('reports the size of the keys, against which the operator checks a memory limit', async () => {
  const leader = await cluster.leader();
  using client = clientOf(leader);
  await cluster.atomic('add', 'first', `--conf=${cluster.conf}`);
  const before = (await client.usedBytes(timeoutMs)) ?? NaN;
  await cluster.atomic('add', 'second', `--conf=${cluster.conf}`);
  expect(await client.usedBytes(timeoutMs)).toBeGreaterThan(before);
});
