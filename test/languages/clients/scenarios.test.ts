// Each scenario runs the JavaScript, Go, blocking Python and asyncio Python clients at the same time.
import { afterEach, beforeEach, describe, expect } from '@jest/globals';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { TestAuthority, writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { budget } from '../../support/budget.ts';
import { leasePorts } from '../../support/network/port-lease.ts';
import type { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { requires } from '../../support/requires.ts';
import { PATIENT_MS, type Driver, type HeldLock } from './driver.ts';
import { each, evictSessions, makeLeader, Stage } from './stage.ts';
import { LockTurns, MixedCalls } from './workloads.ts';

/** After the long one, gRPC's default delay between connection attempts is over a minute. */
const OUTAGE_MS = budget({ short: 10_000, long: 200_000 });
/** The clients promise to serve this long after the group's return. */
const RETURN_MS = 3_000;
/** The clients' default timeout. */
const CALL_MS = 10_000;
/** The timeout of a call that is expected to fail. */
const DOOMED_MS = 3_000;
const TTL_MS = 10_000;
/** Long enough for the requests in flight to reach the server. */
const LOSS_MS = 100;

const it = requires('go', 'python3');
let stage: Stage;

beforeEach(() => {
  stage = new Stage();
});

afterEach(() => stage[Symbol.asyncDispose]());

async function start(size: number): Promise<{ group: ClusterProcess; drivers: Driver[] }> {
  const group = stage.group({ size });
  const [drivers] = await Promise.all([stage.drivers(`atomicraft://${group.conf}`), group.start()]);
  return { group, drivers };
}

/** Starts calls of every kind in each driver, and returns what a scenario does with all of them. */
function startCalls(drivers: readonly Driver[], timeoutMs?: number) {
  const all = new Map(
    drivers.map((driver) => [driver, stage.use(new MixedCalls(driver, timeoutMs))]),
  );
  const callsOf = (driver: Driver) => all.get(driver) ?? assert.fail();
  return {
    untilProgress: () => each(drivers, (driver) => callsOf(driver).untilProgress()),
    expectExactCounts: () => each(drivers, (driver) => callsOf(driver).expectExactCount()),
    failures: () =>
      drivers.flatMap((driver) => callsOf(driver).failures.map((one) => [driver.name, one])),
  };
}

/** Expects the next add of each driver to give `value`. */
async function expectAdd(drivers: readonly Driver[], value: number): Promise<void> {
  await each(drivers, async (driver) => {
    expect(await driver.add(driver.name)).toEqual({ value });
  });
}

async function holdLock(driver: Driver, ttlMs: number): Promise<HeldLock> {
  return (await driver.lock(`lock:${driver.name}`, ttlMs)) ?? assert.fail('the lock is taken');
}

function failure(code: string, mayBeApplied: boolean): object {
  return { error: { code, mayBeApplied, message: expect.any(String) } };
}

describe('concurrent calls', () => {
  it('are not failed by an invalid one, and count a request ID once in all clients', async () => {
    const { drivers } = await start(1);
    await each(drivers, async (driver) => {
      const keys = Array.from({ length: 300 }, (_, at) => (at === 150 ? '' : driver.name));
      const replies = await Promise.all(keys.map((key) => driver.add(key)));
      expect(replies.filter(({ error }) => error)).toEqual([failure('invalidArgument', false)]);
      expect(await driver.get(driver.name)).toEqual({ value: 299 });
      expect(await driver.add('events', { requestId: 'event-1' })).toEqual({ value: 1 });
      await driver.close();
    });
  });
});

// A client may use any member, so each member leads and fails in turn.
describe('a failover', () => {
  it('after a kill fails no call, counts exactly, and never gives a lock two holders', async () => {
    const { group, drivers } = await start(3);
    const calls = startCalls(drivers);
    const turns = stage.use(new LockTurns(drivers));
    const untilProgress = () => Promise.all([calls.untilProgress(), turns.untilProgress()]);
    for (let round = 0; round < budget({ short: 1, long: 4 }); round++) {
      for (const server of group.servers) {
        await makeLeader(group, server);
        await untilProgress();
        await group.kill(server);
        await group.leader();
        await untilProgress();
        group.restart(server);
        await group.serving(server);
      }
    }
    await Promise.all([calls.expectExactCounts(), turns.expectOneHolder()]);
    expect(calls.failures()).toEqual([]);
    await each(drivers, (driver) => driver.close());
  });

  it('from a frozen leader fails no call, counts exactly, and loses no lock', async () => {
    const { group, drivers } = await start(3);
    const locks = await each(drivers, (driver) => holdLock(driver, 45_000));
    const calls = startCalls(drivers);
    for (const server of group.servers) {
      await makeLeader(group, server);
      await calls.untilProgress();
      server.child.kill('SIGSTOP');
      await calls.untilProgress();
      server.child.kill('SIGCONT');
      await group.serving(server);
    }
    await calls.expectExactCounts();
    expect(calls.failures()).toEqual([]);
    expect(drivers.filter((_, at) => locks[at]?.isLost()).map(({ name }) => name)).toEqual([]);
  });
});

describe('an outage of all members', () => {
  it(`for ${OUTAGE_MS / 1_000} s fails calls only while it lasts, and counts exactly`, async () => {
    const { group, drivers } = await start(3);
    const calls = startCalls(drivers, DOOMED_MS);
    await calls.untilProgress();
    await Promise.all(group.servers.map((server) => group.kill(server)));
    await pause(OUTAGE_MS);
    await each(drivers, async (driver) => {
      const reply = await driver.add('unsent', { timeoutMs: DOOMED_MS });
      expect(reply).toEqual(failure('timeout', false));
    });
    for (const server of group.servers) group.restart(server);
    await Promise.all(group.servers.map((server) => group.serving(server)));
    await pause(RETURN_MS);
    await each(drivers, async (driver) => {
      expect(await driver.get('unsent', CALL_MS)).toEqual({ value: 0 });
    });
    await calls.untilProgress();
    await calls.expectExactCounts();
  });
});

describe('a session', () => {
  /** Lets the second add of each driver count, but loses its response and runs `meanwhile`. */
  async function loseResponses(meanwhile?: (address: string) => Promise<void>) {
    const { group, proxy, url } = await stage.behindProxy();
    const drivers = await stage.drivers(url);
    const observer = stage.observer(group.conf);
    await expectAdd(drivers, 1);
    proxy.block('toClient');
    const replies = each(drivers, (driver) => driver.add(driver.name));
    await each(drivers, ({ name }) =>
      group.until('the add counts', async () => (await observer.get(name)) === 2n),
    );
    proxy.cut();
    await meanwhile?.(group.conf);
    proxy.restore();
    return { drivers, replies: await replies };
  }

  it('gives a resent write its first result', async () => {
    const { drivers, replies } = await loseResponses();
    expect(replies).toEqual(drivers.map(() => ({ value: 2 })));
    await expectAdd(drivers, 3);
  });

  it('that is evicted with a write in doubt fails that write, and does not repeat it', async () => {
    const { drivers, replies } = await loseResponses(evictSessions);
    expect(replies).toEqual(drivers.map(() => failure('sessionExpired', true)));
    await expectAdd(drivers, 3);
  });

  it('counts calls of every kind exactly through lost responses and an eviction', async () => {
    const { group, proxy, url } = await stage.behindProxy();
    const calls = startCalls(await stage.drivers(url));
    async function loseSome(meanwhile?: () => Promise<void>): Promise<void> {
      await calls.untilProgress();
      proxy.block('toClient');
      await pause(LOSS_MS);
      proxy.cut();
      await meanwhile?.();
      proxy.restore();
      await calls.untilProgress();
    }
    for (let round = 0; round < budget({ short: 4, long: 40 }); round++) await loseSome();
    expect(calls.failures()).toEqual([]);
    await loseSome(() => evictSessions(group.conf));
    await calls.expectExactCounts();
  });

  it('that is evicted while idle is replaced without an error', async () => {
    const { group, drivers } = await start(1);
    await expectAdd(drivers, 1);
    await evictSessions(group.conf);
    await expectAdd(drivers, 2);
  });
});

describe('a new lineage', () => {
  /** Expects reads and both kinds of writes to fail, and returns the codes. */
  async function codesOfRefusal(driver: Driver): Promise<unknown[]> {
    const { name } = driver;
    const replies = await Promise.all([
      driver.get(name, DOOMED_MS),
      driver.add(name, { timeoutMs: DOOMED_MS }),
      driver.add(name, { timeoutMs: DOOMED_MS, requestId: name }),
    ]);
    expect(replies).toEqual(replies.map(() => ({ error: expect.anything() })));
    return replies.map(({ error }) => error?.code);
  }

  it('of a recovery counts exactly, and the superseded majority cannot serve', async () => {
    const { group, drivers } = await start(3);
    const survivor = group.server(0);
    const majority = group.servers.slice(1);
    // As the leader, the survivor has every acknowledged write.
    await makeLeader(group, survivor);
    const calls = startCalls(drivers);
    await calls.untilProgress();
    await Promise.all(majority.map((server) => group.kill(server)));
    const { peer } = survivor;
    const reset = ['reset_peers', `--peer=${peer}`, `--new-peers=${peer}`, `--conf=${peer}`];
    await group.until(
      'it is reset',
      async () => (await group.atomic('admin', ...reset)).code === 0,
    );
    await calls.untilProgress();
    await calls.expectExactCounts();
    const recovered = await each(drivers, (driver) => driver.get(driver.name));

    await group.kill(survivor);
    for (const server of majority) group.restart(server);
    await Promise.all(majority.map((server) => group.serving(server)));
    const observer = stage.observer(majority.map(({ port }) => `127.0.0.1:${port}`).join(','));
    await each(drivers, async (driver) => {
      const before = await observer.get(driver.name);
      await codesOfRefusal(driver);
      expect(await observer.get(driver.name)).toBe(before);
    });

    group.restart(survivor);
    await group.serving(survivor);
    const values = await each(drivers, async (driver) => (await driver.get(driver.name)).value);
    // A client may still resend a write that it has reported as in doubt.
    const growth = values.map((value = NaN, at) => value - (recovered[at]?.value ?? NaN));
    expect(growth.filter((added) => ![0, 1, 2].includes(added))).toEqual([]);
  });

  it('of a restore serves only new clients, which count on from the backup', async () => {
    const ports = stage.use(leasePorts());
    const original = stage.group({ size: 1, ports });
    const url = `atomicraft://${original.conf}`;
    const [drivers] = await Promise.all([stage.drivers(url), original.start()]);
    await expectAdd(drivers, 1);
    const backup = join(original.folder, 'backup');
    const save = ['backup', `--conf=${original.conf}`, `--to=${backup}`];
    expect(await original.atomic('admin', ...save)).toMatchObject({ code: 0 });
    await expectAdd(drivers, 2);
    await original.kill(original.server(0));

    const restored = stage.group({ size: 1, ports });
    const restore = ['restore', `--from=${backup}`, `--data-path=${join(restored.folder, '0')}`];
    expect(await restored.atomic('admin', ...restore, '--restore-id=1')).toMatchObject({ code: 0 });
    await restored.start();
    await each(drivers, (driver) =>
      restored.until('the client reports the other lineage', async () =>
        (await codesOfRefusal(driver)).every((code) => code === 'lineageMismatch'),
      ),
    );
    await expectAdd(await stage.drivers(url), 2);
  });
});

describe('a group with TLS and users', () => {
  it('serves each user by its rights, and no client shows a password', async () => {
    const password = 'hunter2 @:/?#%,é';
    const file = (name: string): string => join(group.folder, name);
    const group: ClusterProcess = stage.group({
      size: 3,
      flagsOf: () => [
        `--users_file=${file('users.json')}`,
        `--auth_secret_file=${file('secret')}`,
        `--tls_path=${file('tls')}`,
        '--tls_peer_names=server.test',
      ],
    });
    const authority = await TestAuthority.create('authority');
    const certificate = await authority.issue({ names: ['server.test'] });
    writeTlsFolder(file('tls'), { ...certificate, ca: authority.cert });
    writeFileSync(file('other.crt'), (await TestAuthority.create('other')).cert);
    writeFileSync(file('secret'), 'the secret of the administrator');
    await writeUsersFile(file('users.json'), [
      { name: 'shop', password },
      { name: 'reports', password, keyspace: 'shop', access: 'ReadOnly' },
    ]);
    await group.start();

    type Login = { user?: string; secret?: string; ca?: string; names?: string };
    async function as(login: Login, step: (driver: Driver) => Promise<void>): Promise<void> {
      const { user = 'shop', secret = password, ca = 'tls/ca.crt', names = 'server.test' } = login;
      const query = `ca=${file(ca)}&serverNames=${names}`;
      const url = `atomicrafts://${user}:${encodeURIComponent(secret)}@${group.conf}?${query}`;
      await each(await stage.drivers(url), async (driver) => {
        await step(driver);
        await driver.close();
        expect(driver.stderr).not.toContain('hunter2');
      });
    }

    await as({}, async (driver) => {
      expect(await driver.add(driver.name)).toEqual({ value: 1 });
      expect(await (await holdLock(driver, PATIENT_MS)).unlock()).toEqual({});
    });
    await as({ secret: 'hunter2-wrong' }, async (driver) => {
      const reply = await driver.add(driver.name);
      expect(reply).toEqual(failure('unauthenticated', false));
      expect(reply.error?.message).not.toContain('hunter2');
    });
    for (const distrust of [{ ca: 'other.crt' }, { names: 'other.test' }]) {
      await as(distrust, async (driver) => {
        const { error } = await driver.add(driver.name, { timeoutMs: DOOMED_MS });
        expect(error).toMatchObject({ mayBeApplied: false });
        expect(error?.message).not.toContain('hunter2');
      });
    }
    await as({ user: 'reports' }, async (driver) => {
      const { name } = driver;
      const replies = await Promise.all([driver.get(name), driver.add(name), driver.get(name)]);
      expect(replies).toEqual([{ value: 1 }, failure('permissionDenied', false), { value: 1 }]);
    });
  });
});

describe('a lock', () => {
  it('outlives its TTL, and a holder that is cut off is told before the next one starts', async () => {
    const { group, proxy, url } = await stage.behindProxy();
    const drivers = await stage.drivers(url);
    const observer = stage.observer(group.conf);
    const locks = await each(drivers, async (driver) => {
      const lock = await holdLock(driver, TTL_MS);
      expect(await driver.lock(`lock:${driver.name}`, TTL_MS, 1.2 * TTL_MS)).toBeUndefined();
      expect(lock.isLost()).toBe(false);
      return lock;
    });
    proxy.block('toClient', 'toTarget');
    await each(drivers, async (driver) => {
      const lock = locks[drivers.indexOf(driver)];
      await using next = await observer.lock(`lock:${driver.name}`, { waitMs: PATIENT_MS });
      expect(lock?.isLost()).toBe(true);
      expect(lock?.fence).toBeLessThan(next.fence);
    });
  });

  it('whose grant is replayed after the expiry is not given to a second holder', async () => {
    const { group, proxy, url } = await stage.behindProxy();
    const drivers = await stage.drivers(url);
    const observer = stage.observer(group.conf);
    await each(drivers, async (driver) => (await holdLock(driver, TTL_MS)).unlock());
    proxy.block('toClient');
    const granted: string[] = [];
    const late = each(drivers, async (driver) => {
      const lock = await holdLock(driver, DOOMED_MS);
      granted.push(driver.name);
      return lock;
    });
    await each(drivers, ({ name }) =>
      group.until('the grant is in the log', async () => {
        return (await observer.describe(`lock:${name}`)).kind === 'lock';
      }),
    );
    proxy.cut();
    const others = await each(drivers, ({ name }) =>
      observer.lock(`lock:${name}`, { waitMs: PATIENT_MS }),
    );
    proxy.restore();
    await each(drivers, ({ name }) =>
      group.until('the client waits, or has returned', async () => {
        return granted.includes(name) || (await observer.describe(`lock:${name}`)).waiterCount > 0;
      }),
    );
    expect(granted).toEqual([]);
    await Promise.all(others.map((lock) => lock.release()));
    for (const [at, { fence }] of (await late).entries()) {
      expect(fence).toBeGreaterThan(others[at]?.fence ?? Infinity);
    }
  });

  it('that is broken tells its holder, whose unlock leaves the next holder alone', async () => {
    const { group, drivers } = await start(1);
    const observer = stage.observer(group.conf);
    await each(drivers, async (driver) => {
      const key = `lock:${driver.name}`;
      const broken = await holdLock(driver, TTL_MS);
      for await (const { id } of observer.reservations({ key })) await observer.unlock(id);
      const next = await holdLock(driver, PATIENT_MS);
      await until(broken.isLost, 'the holder is told', OTHER_PROCESSES);
      expect(await broken.unlock()).toEqual({ wasLost: true });
      expect(await driver.lock(key, TTL_MS, 0)).toBeUndefined();
      expect(await next.unlock()).toEqual({});
      expect(await driver.lock(key, TTL_MS, 0)).toBeDefined();
    });
  });
});
