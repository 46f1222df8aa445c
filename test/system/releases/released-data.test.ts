// Runs this version on the data of each release and of each format that it reads, and the
// previous release on the data that this version writes while it keeps that release's format.
// If a test fails, fix the code and not the fixture.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cpSync, readFileSync } from 'node:fs';
import { FENCE_KEY } from '../../../common/model/keyspace.ts';
import { packageVersion } from '../../../common/process/version.ts';
import { runProgram } from '../../support/processes/cluster-process.ts';
import { oldAndNewBuilds } from '../../support/releases/builds.ts';
import { writeWithRequestIds } from '../../support/releases/calls.ts';
import {
  DATABASE,
  FixtureServer,
  KEYSPACES,
  PARTS,
  PEER,
  RATE,
  RULE,
} from '../../support/releases/fixture-server.ts';
import {
  fixturesOf,
  formatFixturesOf,
  linesOf,
  readableFixtures,
} from '../../support/releases/fixtures.ts';
import { OLDEST_PEER, PEER_RELEASES } from '../../support/releases/releases.ts';

const PLACES = KEYSPACES.flatMap((keyspace) => PARTS.map((part) => ({ keyspace, part })));

const builds = await oldAndNewBuilds(OLDEST_PEER);
const GOING_BACK = {
  name: `version ${packageVersion()}, after going back to ${OLDEST_PEER.version}`,
  ...fixturesOf(packageVersion()).kept,
  format: OLDEST_PEER.format,
  build: builds.old,
};
const CASES = [...readableFixtures().map((one) => ({ ...one, build: builds.new })), GOING_BACK];

async function restore(cli: string, source: string, dataPath: string): Promise<void> {
  const args = ['admin', 'restore', source, `--data-path=${dataPath}`, '--restore-id=test'];
  expect(await runProgram(cli, args)).toMatchObject({ code: 0 });
}

it.each(PEER_RELEASES)('has all Redis commands of version $version', async ({ version }) => {
  await using server = new FixtureServer();
  await server.start();
  const commands = await server.redisCommands();
  const released = linesOf(fixturesOf(version).redisCommands);
  expect(released.filter((one) => !commands.includes(one))).toEqual([]);
});

it.each([
  { name: 'a pending restore of format 5', format: 5, folder: 'pendingRestore' },
  { name: 'a pending restore of format 6', format: 6, folder: 'pendingRestore' },
  { name: 'a log that continues from format 6 in 7', format: 6, folder: 'upgraded' },
] as const)('starts on $name, and keeps it after a write and a restart', async (one) => {
  const fixtures = formatFixturesOf(one.format);
  const expected = JSON.parse(readFileSync(fixtures.contents, 'utf8')) as string[];
  await using server = new FixtureServer();
  cpSync(fixtures[one.folder], server.dataPath, { recursive: true });
  await server.start();
  const contents = await server.contents();
  expect(contents).toEqual(expect.arrayContaining(expected));
  await server.redis('default', ['INCR', 'new']);
  await server.admin().snapshot(PEER);
  await server.cluster.kill(server.process);
  server.cluster.restart(server.process);
  await server.cluster.serving(server.process);
  expect(await server.contents()).toEqual([...contents, 'default: counter new = 1, no TTL'].sort());
  const rate = await server.client('default').throttle('log:rate', RATE);
  expect(rate).toMatchObject({ applied: true, remaining: 3n });
});

it(`starts on a restore that ${OLDEST_PEER.version} has prepared`, async () => {
  const { backup, contents } = fixturesOf(OLDEST_PEER.version);
  await using server = new FixtureServer();
  await restore(builds.old.cli, `--from=${backup}`, server.dataPath);
  await server.start();
  expect(await server.contents()).toEqual(JSON.parse(readFileSync(contents, 'utf8')));
});

describe.each(CASES)('$name', ({ build, format, ...fixtures }) => {
  describe.each(['data directory', 'backup'])('a server on its %s', (source) => {
    let server: FixtureServer;

    beforeAll(async () => {
      server = new FixtureServer({ program: build.server });
      if (source === 'backup')
        await restore(build.cli, `--from=${fixtures.backup}`, server.dataPath);
      else cpSync(fixtures.data, server.dataPath, { recursive: true });
      await server.start();
    });

    afterAll(() => server[Symbol.asyncDispose]());

    // The later tests change the data.
    it('has the same counters, TTLs and reservations', async () => {
      expect(await server.contents()).toEqual(JSON.parse(readFileSync(fixtures.contents, 'utf8')));
    });

    describe.each(PLACES)('with the writes of the $part in $keyspace', ({ keyspace, part }) => {
      it('returns the first results for repeated request IDs', async () => {
        const client = server.client(keyspace);
        expect(await writeWithRequestIds(client, part)).toEqual([50n, 30n, 20n]);
        expect(await client.get(`${part}:paid`)).toBe(30n);
      });

      it('does not apply a resent write of a session again', async () => {
        const sessionId = Number(await server.client(keyspace).get(`${part}:session-id`));
        expect(await server.addInSession(keyspace, sessionId, `${part}:in-session`)).toBe(1n);
      });

      it('continues a rate', async () => {
        const result = await server.client(keyspace).throttle(`${part}:rate`, RATE);
        expect(result).toMatchObject({ applied: true, remaining: 3n });
      });

      it('settles an open reservation', async () => {
        const client = server.client(keyspace);
        expect(await client.settle(`${part}-open`, [100n, 0n])).toBe(true);
        expect(await client.get(`${part}:tokens`)).toBe(350n);
        expect(await client.get(`${part}:jobs`)).toBe(1n);
      });

      if (format < 6) return;

      it('has the other databases, the settlements and the debt', async () => {
        const commands = [
          ['SELECT', DATABASE],
          ['GET', `${part}:lock`],
        ];
        expect(await server.redis(keyspace, ...commands)).toContain('other-database');
        const client = server.client(keyspace);
        expect(await client.settle(`${part}-settled`, 250n)).toBe(true);
        const larger = { count: 1, periodMs: RATE.periodMs, burst: 20 };
        expect(await client.throttle(`${part}:debt`, larger)).toMatchObject({ remaining: 6n });
      });

      if (format < 7) return;

      it("keeps a lock's holder and its fencing number, and continues above all numbers", async () => {
        const lock = (token: string) =>
          server.redis(keyspace, ['ATOMIC.LOCK', `${part}:exclusive`, token, '60000']);
        const last = await server.client(keyspace).get(FENCE_KEY);
        expect(await lock(`${part}-next`)).toBe('$-1\r\n');
        // From 0.8.0 on, each part counts from the floor of its own term, a multiple of 100.
        const fromZero = part === 'snapshot' ? /^:2\r\n$/ : /^:6\r\n$/;
        const hasFloors =
          readFileSync(fixtures.contents, 'utf8').match(/fence:atomic.lock = \d{13}/) !== null;
        const held = await lock(`${part}-holder`);
        expect(held).toMatch(hasFloors ? /^:\d{11}02\r\n$/ : fromZero);
        expect(BigInt(held.slice(1))).toBeLessThan(last);
        await server.redis(keyspace, ['ATOMIC.UNLOCK', `${part}-holder`]);
        expect(BigInt((await lock(`${part}-next`)).slice(1))).toBeGreaterThan(last);
      });

      it('keeps the rate of a renamed bucket', async () => {
        const slower = { ...RATE, count: 1 };
        const result = await server.client(keyspace).throttle(`${part}:renamed-rate`, slower);
        expect(result).toMatchObject({ remaining: 3n });
      });
    });

    if (format < 6) return;

    // A single member cannot confirm that its directory is not an older copy.
    it('stops a sequence until its next range', async () => {
      const client = server.client(RULE.keyspace);
      const key = `${RULE.prefix}:log`;
      const last = await client.get(key);
      // The client retries the rejection until its timeout.
      await expect(client.add(key, 1n, { timeoutMs: 5_000 })).rejects.toMatchObject({
        reason: 'RANGE_EXHAUSTED',
      });
      if (source === 'backup') return;
      const admin = server.admin();
      for (const rule of await admin.listSequences()) {
        await admin.grantRange({
          ...rule,
          from: rule.ceiling,
          to: rule.ceiling + BigInt(RULE.step),
        });
      }
      expect((await server.client(RULE.keyspace).add(key)).value).toBeGreaterThan(last);
    });
  });
});
