import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { RESP_TYPES, createClient } from 'redis';
import {
  FIRST_OUTPUTS,
  SHARED_LIMIT,
  runRecipe,
  statusesOfTwoInstances,
} from '../../support/documents/recipes.ts';
import { requires } from '../../support/requires.ts';
import { referenceFolder } from '../../support/resp/reference-programs.ts';
import { djangoInterpreter, goRedisDriver, run } from '../programs.ts';
import { MODES } from './driver.ts';
import { RespGroup } from './group.ts';
import { LIBRARIES } from './libraries.ts';

/** More commands than one batch holds. */
const LONG_PIPELINE = 2_500;

const group = new RespGroup();

beforeAll(async () => {
  // Idle servers would slow the builds down. A failed build is reported by the test that needs it.
  await Promise.allSettled([djangoInterpreter(), goRedisDriver()]);
  await group.start();
});
afterAll(() => group[Symbol.asyncDispose]());

/** Returns the port of every member, so that a test covers the leader and the followers. */
function ports(): number[] {
  return group.cluster.servers.map((server) => server.respPort);
}

async function followerUrl(): Promise<string> {
  const follower = group.cluster.server(0);
  await group.leaderOtherThan(follower);
  return `redis://127.0.0.1:${follower.respPort}`;
}

/** Runs one of Valkey's programs with `input` on its standard input, and returns its output. */
async function valkey(program: string, args: readonly string[], input = ''): Promise<string> {
  const running = run(join(referenceFolder('valkey') ?? '', program), args);
  running.child.stdin?.end(input);
  return (await running).stdout;
}

describe.each(LIBRARIES)('$name', ({ name, facilities, open }) => {
  requires(...facilities)('counts with commands, pipelines and MULTI at every member', async () => {
    let total = 0;
    for (const port of ports()) {
      using driver = await open(port, 'default');
      for (const mode of MODES) {
        const count = mode === 'pipeline' ? LONG_PIPELINE : 3;
        const expected = Array.from({ length: count }, () => ++total);
        expect(await driver.increment(mode, name, count)).toEqual(expected);
      }
    }
    expect(await group.valueOf(name)).toBe(total);
  });
});

describe('an integer above 2^53', () => {
  it('is exact in ioredis only with stringNumbers', async () => {
    using running = new DisposableStack();
    const url = await followerUrl();
    const disconnect = (client: Redis): void => {
      client.disconnect();
    };
    const rounding = running.adopt(new Redis(url), disconnect);
    const exact = running.adopt(new Redis(url, { stringNumbers: true }), disconnect);
    await rounding.set('large/ioredis', String(2n ** 60n));
    expect(BigInt(await rounding.incr('large/ioredis'))).not.toBe(2n ** 60n + 1n);
    expect(await exact.incr('large/ioredis')).toBe(String(2n ** 60n + 2n));
  });

  it('is exact in node-redis only with a type mapping', async () => {
    using running = new DisposableStack();
    const rounding = await createClient({ url: await followerUrl() }).connect();
    running.defer(() => {
      rounding.destroy();
    });
    const exact = rounding.withTypeMapping({ [RESP_TYPES.NUMBER]: String });
    await rounding.set('large/node-redis', String(2n ** 60n));
    expect(BigInt(await rounding.incr('large/node-redis'))).not.toBe(2n ** 60n + 1n);
    expect(await exact.incr('large/node-redis')).toBe(String(2n ** 60n + 2n));
  });
});

describe("Valkey's programs", () => {
  requires('valkey')('valkey-cli counts, runs MULTI and scans at every member', async () => {
    for (const port of ports()) {
      const key = `cli/${port}`;
      const cli = (args: readonly string[], input?: string) =>
        valkey('valkey-cli', ['-p', String(port), ...args], input);
      expect(await cli(['incr', key])).toBe('1\n');
      expect(await cli(['-3', 'incrby', key, '9'])).toBe('10\n');
      const transaction = `MULTI\nDECR ${key}\nGET ${key}\nEXEC\n`;
      expect(await cli([], transaction)).toBe('OK\nQUEUED\nQUEUED\n9\n9\n');
      expect(await cli(['--scan', '--pattern', `${key}*`])).toBe(`${key}\n`);
    }
  });

  requires('valkey')('valkey-benchmark -t incr counts every request at every member', async () => {
    const requests = 400;
    let total = 0;
    for (const port of ports()) {
      for (const pipeline of [1, 8]) {
        const flags = ['-p', port, '-t', 'incr', '-n', requests, '-P', pipeline, '--csv'];
        expect(await valkey('valkey-benchmark', flags.map(String))).toContain('"INCR",');
        total += requests;
        expect(await group.valueOf('counter:__rand_int__')).toBe(total);
      }
    }
  });
});

describe('the examples', () => {
  requires('python3')('django-ratelimit shares one limit between two instances', async () => {
    const environment = `REDIS_URL=${await followerUrl()}`;
    const program = [await djangoInterpreter(), 'examples/django/main.py'];
    const statuses = await statusesOfTwoInstances(['env', environment, ...program], '');
    expect(statuses).toEqual(SHARED_LIMIT);
  });

  it('express-rate-limit shares one limit between two instances', async () => {
    const environment = `REDIS_URL=${await followerUrl()}`;
    const program = [process.execPath, 'examples/rate-limit/main.ts'];
    const statuses = await statusesOfTwoInstances(['env', environment, ...program], '');
    expect(statuses).toEqual(SHARED_LIMIT);
  });

  requires('python3')('redis-py reserves and settles a token budget', async () => {
    const environment = `REDIS_URL=${await followerUrl()}`;
    const program = [await djangoInterpreter(), 'examples/python-redis/main.py'];
    const output = await runRecipe(['env', environment, ...program], '');
    expect(output).toBe(FIRST_OUTPUTS['token-budget']);
    const tenants = [];
    for await (const each of group.counters.list({ prefix: 'tokens:tenant:' })) tenants.push(each);
    expect(tenants).toMatchObject([{ value: 7_500n, ttlMs: expect.any(Number) }]);
  });

  it('ioredis counts and applies a rate limit', async () => {
    const environment = `REDIS_URL=${await followerUrl()}`;
    const program = [process.execPath, 'examples/redis/main.ts'];
    expect(await runRecipe(['env', environment, ...program], '')).toBe(
      'page views: 1\nlogin allowed: true\nlogin allowed: true\nlogin allowed: false\n',
    );
    expect((await group.counters.lookup('rate:login:ada')).ttlMs).toBeGreaterThan(0);
  });
});
