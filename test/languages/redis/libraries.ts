import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { z } from 'zod';
import type { Facility } from '../../support/requires.ts';
import { djangoInterpreter, goRedisDriver, type Command } from '../programs.ts';
import { ProcessDriver, type Driver } from './driver.ts';

/** `noResend` is the setting that docs/guides/redis.md gives for the library. */
export type Settings = 'default' | 'noResend';

/** A Redis client library that the tests run unmodified. */
export type Library = {
  readonly name: string;
  readonly facilities: readonly Facility[];
  readonly open: (port: number, settings: Settings) => Promise<Driver>;
};

const HOST = '127.0.0.1';
const integers = z.array(z.number());

export const IOREDIS: Library = { name: 'ioredis', facilities: [], open: openIoredis };

export const NODE_REDIS: Library = { name: 'node-redis', facilities: [], open: openNodeRedis };

export const REDIS_PY: Library = {
  name: 'redis-py',
  facilities: ['python3'],
  open: async (port, settings) =>
    openProcess([await djangoInterpreter(), 'test/languages/redis/driver.py'], port, settings),
};

export const GO_REDIS: Library = {
  name: 'go-redis',
  facilities: ['go'],
  open: async (port, settings) => openProcess([await goRedisDriver()], port, settings),
};

/** go-redis with the read timeout that was its default until version 9.21. */
export const OLDER_GO_REDIS: Library = {
  name: 'older go-redis',
  facilities: ['go'],
  open: async (port, settings) =>
    openProcess([await goRedisDriver(), '--read-timeout=3s'], port, settings),
};

/** go-redis with the longer read timeout that a large pipeline needs. */
export const PATIENT_GO_REDIS: Library = {
  name: 'go-redis',
  facilities: ['go'],
  open: async (port, settings) =>
    openProcess([await goRedisDriver(), '--read-timeout=60s'], port, settings),
};

export const LIBRARIES: readonly Library[] = [IOREDIS, NODE_REDIS, REDIS_PY, GO_REDIS];

function openProcess(command: Command, port: number, settings: Settings): Driver {
  const flags = settings === 'noResend' ? ['--no-resend'] : [];
  return new ProcessDriver([...command, `--port=${port}`, ...flags]);
}

function openIoredis(port: number, settings: Settings): Promise<Driver> {
  const client = new Redis(port, HOST, settings === 'noResend' ? { maxRetriesPerRequest: 0 } : {});
  // The calls report their own errors.
  client.on('error', () => undefined);
  return Promise.resolve({
    async increment(mode, key, count) {
      if (mode === 'single') return oneByOne(count, () => client.incr(key));
      const queue = mode === 'pipeline' ? client.pipeline() : client.multi();
      for (let queued = 0; queued < count; queued++) queue.incr(key);
      const replies = (await queue.exec()) ?? [];
      for (const [error] of replies) if (error !== null) throw error;
      return integers.parse(replies.map(([, value]) => value));
    },
    [Symbol.dispose]() {
      client.disconnect();
    },
  });
}

async function openNodeRedis(port: number): Promise<Driver> {
  const client = createClient({ url: `redis://${HOST}:${port}` });
  client.on('error', () => undefined);
  await client.connect();
  return {
    async increment(mode, key, count) {
      if (mode === 'single') return oneByOne(count, () => client.incr(key));
      const queue = client.multi();
      for (let queued = 0; queued < count; queued++) queue.incr(key);
      return integers.parse(await (mode === 'pipeline' ? queue.execAsPipeline() : queue.exec()));
    },
    [Symbol.dispose]() {
      client.destroy();
    },
  };
}

async function oneByOne(count: number, call: () => Promise<number>): Promise<number[]> {
  const values: number[] = [];
  while (values.length < count) values.push(await call());
  return values;
}
