// Which restarts of real servers close the rules of sequences. test/model/continuity has the races.
import { expect, it } from '@jest/globals';
import { cpSync, rmSync } from 'node:fs';
import { MembershipClient, connect } from '../../client/index.ts';
import { budget } from '../support/budget.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { RawClient } from '../support/resp/raw-client.ts';

const timeoutMs = 60_000;
const KILLS = budget({ short: 5, long: 20 });
const RULE = { keyspace: 'default', prefix: 'orders', step: 1_000_000_000 };
const EXHAUSTED = /^-ERR not applied: the sequence has no numbers left/;

async function startGroup(resources: AsyncDisposableStack, size: number) {
  const flags = [`--sequences=${JSON.stringify([RULE])}`];
  // An unplanned election while a member restarts could close the rule.
  const cluster = new ClusterProcess({ size, resp: true, flags, electionTimeoutMs: 3_000 });
  resources.defer(() => cluster.stop());
  await cluster.start();
  const { conf } = cluster;
  const members = resources.use(new MembershipClient({ group: 'Atomic', conf, timeoutMs }));
  const client = resources.use(connect({ servers: conf, timeoutMs }));
  const grantRange = async (): Promise<void> => {
    for (const rule of await members.listSequences()) {
      await members.grantRange({
        ...rule,
        from: rule.ceiling,
        to: rule.ceiling + BigInt(RULE.step),
      });
    }
  };
  await grantRange();
  return { cluster, members, client, grantRange };
}

it('issues no number from restored volumes until its next range', async () => {
  await using resources = new AsyncDisposableStack();
  const { cluster, client, grantRange } = await startGroup(resources, 3);
  await client.add('orders');
  for (const { dataPath } of cluster.servers) {
    cpSync(dataPath, `${dataPath}.copy`, {
      recursive: true,
      filter: (path) => !/lock/i.test(path.slice(dataPath.length)),
    });
  }
  expect((await client.add('orders')).value).toBe(2n);
  await Promise.all(cluster.servers.map((server) => cluster.kill(server)));
  for (const server of cluster.servers) {
    rmSync(server.dataPath, { recursive: true });
    cpSync(`${server.dataPath}.copy`, server.dataPath, { recursive: true });
    cluster.restart(server);
  }

  const commands = [
    ['INCR', 'orders'],
    ['EVAL', "return redis.call('INCR', 'orders')", '0'],
  ];
  const reject = (command: string[]) =>
    cluster.until('the rule is closed', async () => {
      using redis = await RawClient.connect(cluster.server(0).respPort).catch(() => undefined);
      const reply = (await redis?.call(...command).catch(() => undefined)) ?? '-';
      expect(reply).toMatch(/^-/);
      return EXHAUSTED.test(reply);
    });
  await Promise.all(commands.map(reject));
  await Promise.all(cluster.servers.map((server) => cluster.serving(server)));
  await grantRange();
  await using newClient = connect({ servers: cluster.conf, timeoutMs });
  expect((await newClient.add('orders')).value).toBe(BigInt(RULE.step + 1));
});

it(`skips no number through ${KILLS} kills of single members under load`, async () => {
  await using resources = new AsyncDisposableStack();
  const { cluster, client } = await startGroup(resources, 3);
  let kills = 0;
  const drawing = async (): Promise<void> => {
    for (let expected = 1n; kills < KILLS; expected++) {
      expect((await client.add('orders')).value).toBe(expected);
    }
  };
  const killing = async (): Promise<void> => {
    for (; kills < KILLS; kills++) {
      const server = kills % 4 === 0 ? cluster.server(kills % 3) : await cluster.leader();
      await cluster.kill(server);
      cluster.restart(server);
      await Promise.all(cluster.servers.map((each) => cluster.serving(each)));
    }
  };
  const results = await Promise.allSettled(
    [drawing(), killing()].map((task) => task.finally(() => (kills = KILLS))),
  );
  expect(results.filter(({ status }) => status === 'rejected')).toEqual([]);
});

it('lets a group of one member remove its rule', async () => {
  await using resources = new AsyncDisposableStack();
  const { cluster, members, client } = await startGroup(resources, 1);
  await client.add('orders');
  await cluster.kill(cluster.server(0));
  cluster.restart(cluster.server(0), ['--sequences=[]']);
  expect((await client.add('orders')).value).toBe(2n);
  expect(await members.listSequences()).toEqual([]);
});
