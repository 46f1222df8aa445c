// Our own commands on Java's Redis clients, and the Spring example, which take too long to install and to start for CI.
import { describe, expect } from '@jest/globals';
import { expectReplies, sentBy } from '../languages/commands/expected-replies.ts';
import { QUOTA_MAX, SecureGroup } from '../languages/java/secure-group.ts';
import { testLockExample, turnsUpTo } from '../languages/locks/example-checks.ts';
import { javaWithClients, run, springLockExample } from '../languages/programs.ts';
import { RespGroup } from '../languages/redis/group.ts';
import { requires } from '../support/requires.ts';

const TASKS = 8;
const test = requires('java');

for (const client of ['Spring', 'Lettuce', 'Jedis']) {
  test(`${client} sends our commands`, async () => {
    const source = 'test/languages/commands/java/main.java';
    await expectReplies(sentBy([...(await javaWithClients()), source, client]));
  });
}

test('tasks that wait on one Lettuce connection to a follower all get their turn', async () => {
  const [java, ...flags] = await javaWithClients();
  await using group = new RespGroup(3_000);
  await group.start();
  const follower = group.cluster.server(0);
  await group.leaderOtherThan(follower);
  const source = 'test/languages/locks/java/shared-connection.java';
  const { stdout } = await run(java, [...flags, source, String(follower.respPort), String(TASKS)]);
  expect(stdout).toBe(turnsUpTo(await group.counters.get('fence:atomic.lock'), TASKS));
});

describe('the lock example for Spring', () => {
  testLockExample({ facilities: ['java'], build: springLockExample, tasks: TASKS, usesGrpc: true });
});

test('the quota of the Spring example is exact through five killed leaders', async () => {
  const example = await springLockExample();
  await using group = await SecureGroup.start();
  const key = `quota:${new Date().toISOString().slice(0, 7)}:acme`;
  const settings = [`ATOMIC_URL=${group.url}`, `QUOTA_MAX=${QUOTA_MAX}`, `TASKS=${TASKS}`];
  await group.expectExactQuota(key, ['env', ...settings, 'CUSTOMER=acme', ...example]);
  expect((await group.client.lookup(key)).ttlMs).toBeGreaterThan(61 * 86_400_000);
});
