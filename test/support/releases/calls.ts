// The calls that fill the fixtures. test/system/releases/released-data.test.ts repeats some of them on
// the data of every release, so add calls and change none.
import { supports } from '../../../common/counters/format.ts';
import type { AtomicClient } from '../../../client/index.ts';
import { DATABASE, DAY_MS, RATE, type FixtureServer } from './fixture-server.ts';

const ttlMs = 30 * DAY_MS;

/** Creates every kind of state that a format has in a keyspace, under keys that start with `part`. */
export async function fill(
  server: FixtureServer,
  keyspace: string,
  part: string,
  format: number,
): Promise<void> {
  const client = server.client(keyspace);
  await writeCounters(client, part);
  await writeReservations(client, part);
  await server.redis(keyspace, ...redisWrites(part));
  await server.redis(keyspace, ...textWrites(part));
  await client.throttle(`${part}:debt`, { ...RATE, cost: 15, allowDebt: true });
  await client.throttle(`${part}:debt`, { ...RATE, cost: -2 });
  await client.throttle(`${part}:old-rate`, { ...RATE, cost: 6 });
  await server.redis(keyspace, ['RENAME', `${part}:old-rate`, `${part}:renamed-rate`]);
  await server.redis(keyspace, ...hashWrites(part), ...lockWrites(part));
  const metered = ['below', 'above'].map((key) => ({ key: `${part}:${key}`, amount: 9n, max: 9n }));
  await client.reserve(metered, { id: `${part}-metered`, ttlMs });
  if (supports(format, 'recordedUsage'))
    await server.reportUsage(keyspace, `${part}-metered`, [4n, 20n]);
  const sources = [{ key: `${part}:plan`, max: 5n, ttlMs }, { key: `${part}:overage` }];
  const event = { once: `${part}-event`, onceTtlMs: ttlMs };
  if (supports(format, 'draws')) await client.draw(sources, 8n, event);
  else await client.add(`${part}:overage`, 8n, event);
  const sessionId = await server.registerSession(keyspace);
  await client.exchange(`${part}:session-id`, sessionId);
  await server.addInSession(keyspace, sessionId, `${part}:in-session`);
  await client.close();
}

/** Makes two writes with request IDs, and returns their results. */
export async function writeWithRequestIds(client: AtomicClient, part: string) {
  const { value } = await client.add(`${part}:paid`, 50n, { requestId: `${part}-payment` });
  const { results } = await client.transaction(
    [
      { type: 'add', key: `${part}:paid`, delta: -20n, min: 0n },
      { type: 'add', key: `${part}:spent`, delta: 20n, ttlMs },
    ],
    { requestId: `${part}-purchase` },
  );
  return [value, ...results.map((result) => result.value)];
}

async function writeCounters(client: AtomicClient, part: string): Promise<void> {
  await client.add(7n, 1n);
  await client.exchange(`${part}:lowest`, -(2n ** 63n));
  await client.create(`${part}:größte`, 2n ** 63n - 1n, { ttlMs });
  await client.add(`${part}:saturated`, 15n, { min: 0n, max: 10n, saturate: true });
  await client.compareExchange(`${part}:swapped`, { expectedValue: 0n, newValue: 3n });
  await client.expire(`${part}:swapped`, 2 * ttlMs);
  await client.add(`${part}:expired`, 1n, { ttlMs: 1 });
  await client.add(`${part}:deleted`, 4n);
  await client.delete(`${part}:deleted`, { expectedValue: 4n });
  await client.throttle(`${part}:rate`, { ...RATE, cost: 6 });
  await writeWithRequestIds(client, part);
  // The request ID puts this rejected transaction in the log.
  await client.transaction(
    [
      { type: 'add', key: `${part}:undone`, delta: 1n },
      { type: 'get', key: 7n },
      { type: 'add', key: `${part}:saturated`, delta: 1n, max: 10n },
    ],
    { requestId: `${part}-rejected` },
  );
}

async function writeReservations(client: AtomicClient, part: string): Promise<void> {
  const tokens = { key: `${part}:tokens`, amount: 400n, max: 10_000n };
  const jobs = { key: `${part}:jobs`, amount: 1n, max: 5n, ttlMs };
  await client.reserve([tokens], { id: `${part}-settled`, ttlMs });
  await client.settle(`${part}-settled`, 250n);
  await client.reserve([tokens, jobs], { id: `${part}-open`, ttlMs });
  await client.reserve([jobs], { id: `${part}-kept`, ttlMs, keepOnExpiry: true });
  await client.extend(`${part}-kept`, 2 * ttlMs);
  await client.reserve([tokens], { id: `${part}-expired`, ttlMs: 1 });
}

function redisWrites(part: string): string[][] {
  const script = "redis.call('INCRBY', KEYS[1], 5) return redis.call('PEXPIRE', KEYS[1], ARGV[1])";
  const commands = [
    `SET ${part}:old-name 8 PXAT ${Date.now() + ttlMs}`,
    `RENAME ${part}:old-name ${part}:renamed`,
    `PEXPIRE ${part}:renamed ${2 * ttlMs} GT`,
    `MSETNX ${part}:first 1 ${part}:second 2`,
    `WATCH ${part}:first`,
    'MULTI',
    `INCR ${part}:first`,
    `DECR ${part}:second`,
    'EXEC',
  ];
  return [
    ...commands.map((command) => command.split(' ')),
    ['EVAL', script, '1', `${part}:scripted`, String(ttlMs)],
  ];
}

function hashWrites(part: string): string[][] {
  return [
    `HSET ${part}:hash tokens 4 owner ada removed 1`,
    `HINCRBY ${part}:hash tokens 3`,
    `HDEL ${part}:hash removed`,
    `PEXPIRE ${part}:hash ${ttlMs}`,
  ].map((command) => command.split(' '));
}

function lockWrites(part: string): string[][] {
  return [
    `ATOMIC.LOCK ${part}:exclusive ${part}-unlocked ${ttlMs}`,
    `ATOMIC.UNLOCK ${part}-unlocked`,
    `ATOMIC.LOCK ${part}:exclusive ${part}-holder ${ttlMs}`,
    `ATOMIC.EXTEND ${part}-holder ${2 * ttlMs}`,
    `ATOMIC.LOCK ${part}:shared ${part}-reader ${ttlMs} SHARED`,
    `ATOMIC.LOCK ${part}:semaphore ${part}-worker ${ttlMs} PERMITS 2`,
  ].map((command) => command.split(' '));
}

function textWrites(part: string): string[][] {
  return [
    `SET ${part}:lock first NX PX ${ttlMs}`,
    `SET ${part}:lock owner-token IFEQ first KEEPTTL`,
    `SET ${part}:released token`,
    `DELIFEQ ${part}:released token`,
    `INCRBYFLOAT ${part}:spend 0.000375`,
    `SELECT ${DATABASE}`,
    `SET ${part}:lock other-database`,
  ].map((command) => command.split(' '));
}
