// Clients with default settings resend commands. The server must give them no reason to count twice.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { budget } from '../../support/budget.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { TcpProxy } from '../../support/network/tcp-proxy.ts';
import { requires } from '../../support/requires.ts';
import { RawClient } from '../../support/resp/raw-client.ts';
import { RespGroup } from './group.ts';
import { GO_REDIS, IOREDIS, PATIENT_GO_REDIS, REDIS_PY } from './libraries.ts';

const PROXY_PORT = leasePort();
const LIBRARIES = [IOREDIS, GO_REDIS, REDIS_PY];

// A busy machine must not depose a leader or abort its transfer.
const group = new RespGroup(3_000);
const { cluster } = group;

beforeAll(() => group.start());
afterAll(() => group[Symbol.asyncDispose]());

/** Sends new connections to `target`, as a Service would. */
async function startService(role: 'leader' | 'follower') {
  const { number } = await cluster.leader();
  const member = cluster.server((number + (role === 'leader' ? 0 : 1)) % 3);
  let target = member;
  const proxy = await TcpProxy.listen(PROXY_PORT, () => target.respPort);
  return {
    member,
    removeMember: () => (target = cluster.server((number + 2) % 3)),
    [Symbol.asyncDispose]: () => proxy[Symbol.asyncDispose](),
  };
}

describe('a graceful restart in the middle of a pipeline', () => {
  const cases = [
    { library: PATIENT_GO_REDIS, role: 'leader', count: 400_000 },
    { library: REDIS_PY, role: 'leader', count: budget({ short: 40_000, long: 400_000 }) },
    { library: IOREDIS, role: 'follower', count: budget({ short: 20_000, long: 400_000 }) },
  ] as const;
  for (const { library, role, count } of cases) {
    requires(...library.facilities)(`of ${library.name} at the ${role} counts once`, async () => {
      const key = `${library.name}/${role}`;
      await using service = await startService(role);
      using driver = await library.open(PROXY_PORT, 'default');
      const reply = driver.increment('pipeline', key, count).catch(String);
      await cluster.until('it has begun', async () => (await group.valueOf(key)) > 0);
      service.removeMember();
      expect(await cluster.kill(service.member, 'SIGTERM')).toBe(0);
      const values = await reply;
      const total = await group.valueOf(key);
      cluster.restart(service.member);
      await cluster.serving(service.member);

      // A slow machine cannot execute all of it before the member stops.
      if (typeof values === 'string') {
        expect(values).toContain('not applied: ');
        expect(total).toBeLessThan(count);
      } else {
        expect([values[0], values.at(-1), total]).toEqual([1, count, count]);
      }
    });
  }

  it('starts no election while commands of the pipeline may still be executed', async () => {
    const leader = await cluster.leader();
    const log = () => readFileSync(leader.log, 'utf8');
    using client = await RawClient.connect(leader.respPort);
    client.write('INCR unfinished\r\nINCR unfini');
    expect(await client.reply()).toBe(':1\r\n');
    const { length } = log();
    const exited = cluster.kill(leader, 'SIGTERM');
    await cluster.until('it steps down', () => log().includes('is shutting down', length));
    client.write('shed\r\n');
    const reply = await client.rest();
    client[Symbol.dispose]();
    const code = await exited;
    cluster.restart(leader);
    await cluster.serving(leader);

    expect(reply).toMatch(/^-ERR not applied: /);
    expect([code, await group.valueOf('unfinished')]).toEqual([0, 1]);
  });
});

requires(...LIBRARIES.flatMap(({ facilities }) => facilities))(
  'a member that wakes from a pause rejects the commands that may have been resent',
  async () => {
    await using service = await startService('follower');
    using running = new DisposableStack();
    const clients = [];
    for (const { name, open } of LIBRARIES) {
      const driver = running.use(await open(PROXY_PORT, 'default'));
      await driver.increment('single', 'connected', 1);
      clients.push({ key: `${name}/pause`, driver });
    }

    service.member.child.kill('SIGSTOP');
    service.removeMember();
    const [waiting, ...resent] = clients.map(({ key, driver }) =>
      driver.increment('single', key, 1).catch(String),
    );
    expect(await Promise.all(resent)).toEqual([[1], [1]]);
    service.member.child.kill('SIGCONT');
    expect(await waiting).toContain('ERR not applied: ');
    await cluster.serving(service.member);

    // A later write through the member follows all that it has executed.
    using later = await IOREDIS.open(service.member.respPort, 'default');
    await cluster.until('it executes commands again', () =>
      later.increment('single', 'connected', 1).then(Boolean, () => false),
    );
    expect(await Promise.all(clients.map(({ key }) => group.valueOf(key)))).toEqual([0, 1, 1]);
  },
);
