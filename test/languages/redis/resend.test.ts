// Checks the table of docs/guides/redis.md that says which clients can count an increment twice.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { leasePort } from '../../support/network/port-lease.ts';
import { requires } from '../../support/requires.ts';
import { TcpProxy } from '../../support/network/tcp-proxy.ts';
import { MODES, type Mode } from './driver.ts';
import { RespGroup } from './group.ts';
import {
  GO_REDIS,
  IOREDIS,
  LIBRARIES,
  NODE_REDIS,
  OLDER_GO_REDIS,
  REDIS_PY,
  type Library,
  type Settings,
} from './libraries.ts';

const PROXY_PORT = leasePort();

const group = new RespGroup();

beforeAll(() => group.start());
afterAll(() => group[Symbol.asyncDispose]());

/** Increments a new key once, and breaks the connection after the write but before any reply. */
async function loseReply({ name, open }: Library, settings: Settings, mode: Mode) {
  const key = `${name}/${settings}/${mode}`;
  const port = group.cluster.server(0).respPort;
  await using proxy = await TcpProxy.listen(PROXY_PORT, () => port);
  using driver = await open(PROXY_PORT, settings);
  await driver.increment(mode, 'connected', 1);
  proxy.block('toClient');
  const reply = driver.increment(mode, key, 1).catch(() => 'error');
  await group.cluster.until(`${key} is written`, async () => (await group.valueOf(key)) > 0);
  proxy.restore();
  const result = await reply;
  // A client that resends in the background has done so once a later call succeeds.
  await group.cluster.until(`${name} has reconnected`, () =>
    driver.increment(mode, 'connected', 1).then(Boolean, () => false),
  );
  return { mode, result, total: await group.valueOf(key) };
}

/** Runs a transaction that commits slowly, and breaks the connection after the reply to MULTI. */
async function loseReplyToExec({ name, open }: Library) {
  const key = `${name}/exec`;
  const leader = await group.cluster.leader();
  const followers = group.cluster.servers.filter((server) => server !== leader);
  await using proxy = await TcpProxy.listen(PROXY_PORT, () => leader.respPort);
  using driver = await open(PROXY_PORT, 'default');
  await driver.increment('transaction', 'connected', 1);
  const { bytesToClient } = proxy;
  for (const { child } of followers) child.kill('SIGSTOP');
  const reply = driver.increment('transaction', key, 1).catch(() => 'error');
  await group.cluster.until('MULTI has a reply', () =>
    Promise.resolve(proxy.bytesToClient > bytesToClient),
  );
  proxy.block('toClient');
  for (const { child } of followers) child.kill('SIGCONT');
  await group.cluster.until(`${key} is written`, async () => (await group.valueOf(key)) > 0);
  proxy.restore();
  return { result: await reply, total: await group.valueOf(key) };
}

const TWICE = { result: [2], total: 2 };
const ONCE = { result: 'error', total: 1 };

describe('after a lost reply', () => {
  const defaults = [
    { library: IOREDIS, single: TWICE, pipeline: TWICE, transaction: TWICE },
    { library: NODE_REDIS, single: ONCE, pipeline: ONCE, transaction: ONCE },
    { library: REDIS_PY, single: TWICE, pipeline: TWICE, transaction: TWICE },
    { library: GO_REDIS, single: TWICE, pipeline: TWICE, transaction: ONCE },
  ];
  for (const { library, ...expected } of defaults) {
    requires(...library.facilities)(`${library.name} behaves as documented`, async () => {
      for (const mode of MODES) {
        expect(await loseReply(library, 'default', mode)).toEqual({ mode, ...expected[mode] });
      }
    });
  }

  for (const library of LIBRARIES) {
    requires(...library.facilities)(
      `to EXEC alone, ${library.name} behaves as documented`,
      async () => {
        expect(await loseReplyToExec(library)).toEqual(library === REDIS_PY ? TWICE : ONCE);
      },
    );
  }

  for (const library of [IOREDIS, REDIS_PY, GO_REDIS]) {
    requires(...library.facilities)(
      `${library.name} with the documented setting counts once and reports an error`,
      async () => {
        for (const mode of MODES) {
          expect(await loseReply(library, 'noResend', mode)).toEqual({ mode, ...ONCE });
        }
      },
    );
  }
});

describe('while a write cannot commit', () => {
  const libraries = [...LIBRARIES, OLDER_GO_REDIS];

  requires(...libraries.flatMap(({ facilities }) => facilities))(
    'the server replies before any client times out and resends it',
    async () => {
      using running = new DisposableStack();
      const leader = await group.cluster.leader();
      const followers = group.cluster.servers.filter((server) => server !== leader);
      const clients = [];
      for (const { name, open } of libraries) {
        const driver = running.use(await open(leader.respPort, 'default'));
        await driver.increment('single', 'connected', 1);
        clients.push({ key: `${name}/late`, driver });
      }

      for (const { child } of followers) child.kill('SIGSTOP');
      const calls = clients.map(({ key, driver }) => driver.increment('single', key, 1));
      const replies = await Promise.all(calls.map((call) => call.catch(String)));
      for (const { child } of followers) child.kill('SIGCONT');

      // A command that arrives after others may wait for them, and is then never proposed.
      const serverError = expect.stringMatching(/(outcome unknown|not applied): /);
      expect(replies).toEqual(calls.map(() => serverError));
      await group.counters.add('recovered', 1n);
      for (const [index, { key, driver }] of clients.entries()) {
        const [value] = await driver.increment('single', key, 1);
        const mayBeApplied = String(replies[index]).includes('outcome unknown');
        expect(mayBeApplied ? [1, 2] : [1]).toContain(value);
      }
    },
  );
});
