// examples/gateway: its own checks, and its bills after faults.
import { expect } from '@jest/globals';
import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { budget } from '../../support/budget.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { programFile } from '../../support/processes/programs.ts';
import { requires } from '../../support/requires.ts';
import { gatewayInterpreter, outputOf } from '../programs.ts';
import { Gunicorn, WORKERS } from './gunicorn.ts';
import { Traffic, type Caller } from './traffic.ts';

/** Each of the two `phaseMs`, around the outage, has killed leaders. The outage outlasts a call. */
const SIZE = budget({
  short: { ttlMs: 2_000, phaseMs: 0, betweenKillsMs: 1_000, outageMs: 12_000 },
  long: { ttlMs: 10_000, phaseMs: 135_000, betweenKillsMs: 8_000, outageMs: 30_000 },
});
const NO_CACHES = {
  PYTHONDONTWRITEBYTECODE: '1',
  PYTEST_ADDOPTS: '-p no:cacheprovider',
  RUFF_NO_CACHE: 'true',
  MYPY_CACHE_DIR: resolve('.cache/languages/gateway-mypy'),
};
const CALLERS: readonly Caller[] = [
  ...Array<Caller>(3).fill({ user: 'brief', streamsMs: [50, 300, 700] }),
  ...Array<Caller>(3).fill({ user: 'slow', streamsMs: [SIZE.ttlMs * 1.3, SIZE.ttlMs * 2] }),
  // More than the limit on concurrent requests.
  ...Array<Caller>(6).fill({ user: 'crowd', streamsMs: [500, 1_000] }),
  ...Array<Caller>(4).fill({ user: 'impatient', streamsMs: [2_000], hangsUp: true }),
];

const it = requires('python3');

async function python(...args: readonly string[]): Promise<string> {
  const server = `'${process.execPath}' '${resolve(programFile('server/main.ts'))}'`;
  const env = { ...NO_CACHES, ATOMIC_SERVER: server };
  return outputOf([await gatewayInterpreter(), '-m', ...args], 'examples/gateway', env);
}

async function reservationIds(client: AtomicClient): Promise<readonly string[]> {
  return (await Array.fromAsync(client.reservations())).map(({ id }) => id);
}

async function killLeaders(group: ClusterProcess): Promise<void> {
  const end = performance.now() + SIZE.phaseMs;
  do {
    const leader = await group.leader();
    await group.kill(leader);
    await group.leader();
    group.restart(leader);
    await group.serving(leader);
    await pause(SIZE.betweenKillsMs);
  } while (performance.now() < end);
}

async function stopAllForAWhile(group: ClusterProcess): Promise<void> {
  await Promise.all(group.servers.map((server) => group.kill(server)));
  await pause(SIZE.outageMs);
  for (const server of group.servers) group.restart(server);
  await Promise.all(group.servers.map((server) => group.serving(server)));
}

/** Returns each user's tokens in all months, because a run may cross the end of one. */
async function countedTokens(client: AtomicClient): Promise<Record<string, number>> {
  const sums: Record<string, number> = {};
  // A listing may repeat a key.
  const keys = new Map((await Array.fromAsync(client.list())).map((one) => [one.name, one.value]));
  for (const [key, value] of keys) {
    const [, user] = /^\d{4}-\d{2}:(.+)/.exec(key) ?? [];
    if (user !== undefined) sums[user] = (sums[user] ?? 0) + Number(value);
  }
  return sums;
}

it('passes the lint, format and type checks', async () => {
  await python('ruff', 'check');
  await python('ruff', 'format', '--check');
  expect(await python('mypy')).toContain('no issues found in 3 source files');
});

it('passes its own tests, with the server of its fixture', async () => {
  expect(await python('pytest', '--quiet')).toMatch(/^[1-9]\d* passed in /m);
});

it('loses at most the last two seconds of the streams that a deployment cuts off', async () => {
  await using running = new AsyncDisposableStack();
  const group = running.adopt(new ClusterProcess({ size: 1 }), (one) => one.stop());
  await group.start();
  const ATOMIC_URL = `atomicraft://${group.conf}`;
  // Gunicorn kills the workers that still stream after this time.
  const GUNICORN_CMD_ARGS = '--graceful-timeout=3';
  const env = { ...NO_CACHES, ATOMIC_URL, GUNICORN_CMD_ARGS, RESERVATION_TTL_MS: '3000' };
  const gateway = running.use(new Gunicorn(await gatewayInterpreter(), env));
  const client = running.use(connect(ATOMIC_URL));
  const callers = Array<Caller>(3).fill({ user: 'long', streamsMs: [60_000] });
  const traffic = new Traffic(await gateway.serving(), callers);
  const received = () => traffic.received['long'] ?? 0;
  await group.until('the streams run', () => received() > 20);

  const cutOff = traffic[Symbol.asyncDispose]().catch(() => undefined);
  const stopped = gateway[Symbol.asyncDispose]();
  await pause(1_000);
  const owed = received();
  await Promise.all([stopped, cutOff]);
  await group.until('no hold is left', async () => (await reservationIds(client)).length === 0);
  const { long: counted } = await countedTokens(client);
  expect(counted).toBeGreaterThanOrEqual(owed);
  // Each stream may have spent a token that has not arrived.
  expect(counted).toBeLessThanOrEqual(received() + callers.length);
});

it('counts the tokens that it serves, through hang-ups, killed leaders and an outage', async () => {
  const interpreter = await gatewayInterpreter();
  await using running = new AsyncDisposableStack();
  const group = running.adopt(new ClusterProcess({ size: 3 }), (one) => one.stop());
  await group.start();
  const ATOMIC_URL = `atomicraft://${group.conf}`;
  const env = { ...NO_CACHES, ATOMIC_URL, RESERVATION_TTL_MS: String(SIZE.ttlMs) };
  const gateway = running.use(new Gunicorn(interpreter, env));
  const url = await gateway.serving();
  const client = running.use(connect(ATOMIC_URL));
  const traffic = running.use(new Traffic(url, CALLERS));

  await group.until('a reservation has outlasted its TTL', async () => {
    const earlier = await reservationIds(client);
    await pause(SIZE.ttlMs);
    return (await reservationIds(client)).some((id) => earlier.includes(id));
  });
  await killLeaders(group);
  await stopAllForAWhile(group);
  const { complete = 0 } = traffic.endings;
  await group.until('it serves again', () => (traffic.endings.complete ?? 0) > complete + 20);
  await killLeaders(group);
  await traffic[Symbol.asyncDispose]();

  // The workers still run, so a hold that one of them has forgotten would be renewed for ever.
  await group.until('no hold is left', async () => (await reservationIds(client)).length === 0);
  // A late charge may still be on its way, until its worker has ended.
  await gateway[Symbol.asyncDispose]();

  const { tokens, workers } = gateway.served();
  expect(await countedTokens(client)).toEqual(tokens);
  // The last tokens before a hang-up are served, but do not arrive.
  expect(traffic.received).toEqual({ ...tokens, impatient: expect.any(Number) });
  expect(traffic.received['impatient']).toBeLessThanOrEqual(tokens['impatient'] ?? 0);
  for (const { user } of CALLERS) expect(await client.get(`running:${user}`)).toBe(0n);
  expect(gateway.log).not.toMatch(/dropped|rejected|in doubt|exceeded|Traceback|SIGKILL|SIGABRT/);
  // The run has had all the events that it is about.
  expect(gateway.log).toContain('postponed');
  expect(workers.size).toBe(WORKERS);
  const endings = Object.keys(traffic.endings).sort();
  expect(endings).toEqual(['complete', 'hung up', 'status 429', 'status 503']);
});
