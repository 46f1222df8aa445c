// What one keyspace can do to the members and to other keyspaces. The assertions compare processor
// times or count entries within one run; `npm run bench -- --turns` measures absolute times.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NEWEST_FORMAT } from '../../common/counters/format.ts';
import type { RowOperation } from '../../common/counters/operation.ts';
import { encodeRows } from '../../common/counters/row-writer.ts';
import { digestOf } from '../../server/ports/resp/commands/script-cache.ts';
import { LoopProbe } from '../bench/systems/loop-probe.ts';
import { cpuTimeUs } from '../bench/systems/process-usage.ts';
import { HELD_KEYS, HOUR_MS, MIB, idOf, shortKey, times } from '../bench/turns/data.ts';
import { PASSWORD } from '../bench/turns/group-settings.ts';
import { sendCalls, sessionCalls } from '../bench/turns/grpc-sender.ts';
import { extend, reserve } from '../bench/turns/session-cases.ts';
import { batchOf } from '../bench/turns/session-shapes.ts';
import { ClusterProcess, type ServerProcess } from '../support/processes/cluster-process.ts';
import { writeUsersFile } from '../support/processes/users.ts';
import { RawClient } from '../support/resp/raw-client.ts';
import { repliesTo, replyTo } from '../support/resp/retried-calls.ts';

const BATCH_ROWS = 65_536;
const NEIGHBOURS = times(9, (at) => `neighbour-${at}`);

const probe = new LoopProbe();
const cluster: ClusterProcess = new ClusterProcess({
  size: 3,
  resp: true,
  // A busy machine must not cause an election, which would empty the leader's caches.
  electionTimeoutMs: 5_000,
  flagsOf: () => [
    '--snapshot_interval=0',
    '--snapshot_log_bytes=0',
    '--memory_budget_mib=512',
    `--users_file=${usersFile}`,
    `--auth_secret_file=${secretFile}`,
  ],
  ...probe.serverOptions,
});
const usersFile = join(cluster.folder, 'users.json');
const secretFile = join(cluster.folder, 'secret');

beforeAll(async () => {
  const users = [
    ...['heavy', 'small'].map((name) => ({ name, limits: { memoryBytes: MIB } })),
    ...['large', ...NEIGHBOURS].map((name) => ({ name })),
  ];
  await writeUsersFile(
    usersFile,
    users.map((user) => ({ ...user, password: PASSWORD })),
  );
  writeFileSync(secretFile, randomUUID());
  await cluster.start();
  await cluster.until('the group has the newest format', async () => {
    return (await cluster.metric(await cluster.leader(), 'raft_format_version')) >= NEWEST_FORMAT;
  });
});

afterAll(async () => {
  await cluster.stop();
  probe[Symbol.dispose]();
});

const pidOf = ({ child }: ServerProcess): number => child.pid ?? NaN;

async function write(user: string, rows: readonly RowOperation[]): Promise<void> {
  const calls = sessionCalls([batchOf({ operations: encodeRows(rows).bytes })]);
  const caller = { server: await cluster.leader(), user };
  expect(await sendCalls(caller, calls, new AbortController().signal)).toBe('OK status 1');
}

async function connectAs(user: string): Promise<RawClient> {
  const client = await RawClient.connect((await cluster.leader()).respPort);
  expect(await client.call('AUTH', user, PASSWORD)).toBe('+OK\r\n');
  return client;
}

it('spends about as much on the largest batch of extends as on one of adds', async () => {
  await write('heavy', reserve(idOf(0), HELD_KEYS));
  const pid = pidOf(await cluster.leader());
  const leastCpuUs = async (rows: readonly RowOperation[]): Promise<number> => {
    let least = Infinity;
    for (let round = 0; round < 3; round++) {
      const before = cpuTimeUs(pid);
      await write('heavy', rows);
      least = Math.min(least, cpuTimeUs(pid) - before);
    }
    return least;
  };
  const adds = await leastCpuUs(times(BATCH_ROWS, () => ({ type: 'add', key: 'k', delta: 1n })));
  const extensions = await leastCpuUs(times(BATCH_ROWS, extend).flat());
  expect(extensions / adds).toBeLessThan(6);
});

it('catches up on 480,000 expired holds in turns that are a fraction of the work', async () => {
  const reservations = 30_000;
  const part = 2_000;
  for (let first = 0; first < reservations; first += part) {
    const keysOf = (n: number): string[] => times(16, (at) => shortKey(16 * n + at));
    await write('large', times(part, (n) => reserve(idOf(first + n), keysOf(first + n))).flat());
  }
  const leader = await cluster.leader();
  const follower = cluster.server((leader.number + 1) % 3);
  const reaches = async (index: number): Promise<boolean> =>
    (await cluster.metric(follower, 'raft_applied_index')) >= index;
  const filled = await cluster.metric(leader, 'raft_committed_index');
  await cluster.until('the follower has the reservations', () => reaches(filled));
  await probe.take(pidOf(follower));
  follower.child.kill('SIGSTOP');
  const before = cpuTimeUs(pidOf(follower));
  await write(
    'large',
    times(reservations, (n) => ({ type: 'extend', key: idOf(n), ttlMs: 1 })),
  );
  using client = await connectAs('large');
  await cluster.until('all have expired', async () => (await client.call('DBSIZE')) === ':0\r\n');
  const expired = await cluster.metric(leader, 'raft_committed_index');
  follower.child.kill('SIGCONT');
  await cluster.until('the follower has caught up', () => reaches(expired));
  const totalMs = (cpuTimeUs(pidOf(follower)) - before) / 1_000;
  const { busyMaxMs } = await probe.take(pidOf(follower));
  expect(busyMaxMs / totalMs).toBeLessThan(1 / 3);
});

it("reclaims a small keyspace's expired keys without waiting for a large one", async () => {
  const expiring = (first: number, count: number, ttlMs: number): RowOperation[] =>
    times(count, (n) => ({ type: 'exchange', key: shortKey(first + n), value: 1n, ttlMs }));
  for (let first = 0; first < 8 * BATCH_ROWS; first += BATCH_ROWS) {
    await write('large', expiring(first, BATCH_ROWS, HOUR_MS));
  }
  using client = await connectAs('small');
  const leader = await cluster.leader();
  await write('small', expiring(0, 10_000, 1));
  const before = await cluster.metric(leader, 'raft_committed_index');
  await cluster.until('all are reclaimed', async () => (await client.call('DBSIZE')) === ':0\r\n');
  // One pass over both keyspaces together takes 32 ticks.
  expect((await cluster.metric(leader, 'raft_committed_index')) - before).toBeLessThan(20);
});

it("keeps a keyspace's scripts and watched keys while others fill their caches", async () => {
  const scripts = times(16, (at) => `return ${at}`.padEnd(250_000));
  // On a busy machine, a command can time out. A failed WATCH counts as a change until UNWATCH.
  const watch = (client: RawClient, part: number): Promise<string[]> =>
    repliesTo(client, () => [
      ['UNWATCH'],
      ['WATCH', ...times(1_024, (n) => shortKey(1_024 * part + n))],
    ]);
  using running = new DisposableStack();
  const clients = await Promise.all(times(12, async () => running.use(await connectAs('small'))));
  for (const [part, client] of clients.entries()) await watch(client, part);
  using loader = await connectAs('small');
  for (const script of scripts) await replyTo(loader, ['SCRIPT', 'LOAD', script]);
  const cached = () => replyTo(loader, ['SCRIPT', 'EXISTS', ...scripts.map(digestOf)]);
  const alone = await cached();
  for (const user of NEIGHBOURS) {
    using client = await connectAs(user);
    for (const script of scripts) await replyTo(client, ['SCRIPT', 'LOAD', script]);
    for (let part = 0; part < 8; part++) await watch(client, part);
  }
  expect(await cached()).toBe(alone);
  expect(alone).toContain(':1');
  for (const client of clients) {
    await client.call('MULTI');
    expect(await client.call('EXEC')).toBe('*0\r\n');
  }
});
