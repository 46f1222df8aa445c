// A new leader checks its continuity while a member is down, and the other version sends it writes.
import { expect, it } from '@jest/globals';
import { MembershipClient } from '../../../client/admin/index.ts';
import { UpgradingGroup } from '../../support/processes/upgrading-group.ts';
import { oldAndNewBuilds } from '../../support/releases/builds.ts';
import { OLDEST_PEER } from '../../support/releases/releases.ts';
import { RawClient } from '../../support/resp/raw-client.ts';

const timeoutMs = 60_000;
const RULE = { keyspace: 'default', prefix: 'orders', step: 1_000 };
const EXHAUSTED = /^-ERR not applied: the sequence has no numbers left/;
const builds = await oldAndNewBuilds(OLDEST_PEER);

it.each([
  ['old', 'new'],
  ['new', 'old'],
] as const)('applies each write once (leader: %s, follower: %s)', async (leading, following) => {
  await using resources = new AsyncDisposableStack();
  const group = resources.use(
    new UpgradingGroup({
      programs: { old: builds.old.server, new: builds.new.server },
      size: 3,
      resp: true,
      flags: [`--sequences=${JSON.stringify([RULE])}`],
      electionTimeoutMs: 3_000,
    }),
  );
  const { cluster } = group;
  const [leader, follower, missing] = [0, 1, 2];
  group.setVersion(leader, leading);
  group.setVersion(follower, following);
  await cluster.start();
  const admin = resources.use(
    new MembershipClient({ group: 'Atomic', conf: cluster.conf, timeoutMs }),
  );
  const grantRange = async (): Promise<void> => {
    for (const rule of await admin.listSequences()) {
      const from = rule.ceiling;
      await admin.grantRange({ ...rule, from, to: from + BigInt(RULE.step) });
    }
  };
  await grantRange();
  await group.transferLeadership(missing);
  await Promise.all(cluster.servers.map((server) => cluster.serving(server)));

  const clients = [builds.old, builds.new].flatMap(({ client }) =>
    [leader, follower].map((member) => {
      const servers = `127.0.0.1:${cluster.server(member).port}`;
      return resources.use(client.connect({ servers, direct: false, timeoutMs }));
    }),
  );
  const addAtAll = (key: string) => Promise.all(clients.map((client) => client.add(key)));
  await Promise.all([addAtAll('views'), addAtAll('orders')]);

  // The follower misses an entry, so it cannot win the election. After its restart it is not
  // continuous, so the new leader needs the missing member.
  await cluster.kill(cluster.server(follower));
  using atLeader = await RawClient.connect(cluster.server(leader).respPort);
  expect(await atLeader.call('INCR', 'views')).toBe(':5\r\n');
  await cluster.kill(cluster.server(missing));
  cluster.restart(cluster.server(follower));
  // Each client merges its two calls into one batch.
  const viewed = addAtAll('views');
  const drawn = Promise.allSettled(clients.map((client) => client.add('orders')));
  expect((await cluster.leader()).number).toBe(leader);
  expect(await drawn).toMatchObject(clients.map(() => ({ reason: { code: 'rangeExhausted' } })));
  await viewed;
  await cluster.serving(cluster.server(follower));
  using atFollower = await RawClient.connect(cluster.server(follower).respPort);
  expect(await atFollower.call('INCR', 'orders')).toMatch(EXHAUSTED);
  const script = "return redis.call('INCR', 'orders')";
  expect(await atFollower.call('EVAL', script, '0')).toMatch(EXHAUSTED);
  expect(await atLeader.call('INCR', 'views')).toBe(':10\r\n');
  await grantRange();
  const numbers = (await addAtAll('orders')).map(({ value }) => value);
  expect(numbers.toSorted()).toEqual([1_001n, 1_002n, 1_003n, 1_004n]);
});
