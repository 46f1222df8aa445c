// Stages each cause of slow or failing calls on real servers. It needs a quiet machine.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import type { ClusterView } from '../../server/ports/http/view.ts';
import { restoreDisk, SLOW_DISK_NODE_FLAGS, slowDisk } from '../support/disk/slow-disk.ts';
import { TcpProxy } from '../support/network/tcp-proxy.ts';
import { ClusterProcess, type ServerProcess } from '../support/processes/cluster-process.ts';
import { RawClient } from '../support/resp/raw-client.ts';

const MEMBERS = [0, 1, 2];
const SLOW_SYNC_MS = 300;

const cluster = new ClusterProcess({
  size: MEMBERS.length,
  resp: true,
  electionTimeoutMs: 3_000,
  flags: ['--memory_budget_mib=1'],
  nodeFlags: [
    ...SLOW_DISK_NODE_FLAGS,
    '--import',
    join(import.meta.dirname, '../support/preloads/dial-through-proxies.ts'),
  ],
});
const proxies: TcpProxy[] = [];
const running = new AsyncDisposableStack();
let leader: ServerProcess;

/** Repeats a step until the result is disposed. */
function repeat(step: () => Promise<unknown>): AsyncDisposable {
  const stop = new AbortController();
  const done = (async () => {
    while (!stop.signal.aborted) await step().then(() => pause(30));
  })();
  return {
    [Symbol.asyncDispose]: () => {
      stop.abort();
      return done;
    },
  };
}

function followers(): readonly ServerProcess[] {
  return cluster.servers.filter((server) => server !== leader);
}

async function view(server = leader): Promise<ClusterView> {
  return (await (await cluster.http(server, '/status.json'))?.json()) as ClusterView;
}

/** Waits until a server reports a problem, which must be its only one, and returns the message. */
async function diagnosis(server: ServerProcess, kind: string): Promise<string | undefined> {
  await cluster.until(
    `${kind} is logged`,
    () =>
      readFileSync(server.log, 'utf8').split(`${kind} is resolved`).at(-1)?.includes(kind) === true,
  );
  const { members } = await view(server);
  const problems = members
    .find(({ self }) => self)
    ?.status?.problems.filter(({ active }) => active);
  expect(problems).toMatchObject([{ kind }]);
  expect((await cluster.http(server, '/readyz'))?.status).toBe(200);
  return problems?.[0]?.message;
}

beforeAll(async () => {
  const { ports } = cluster;
  running.defer(() => cluster.stop());
  for (const from of MEMBERS) {
    for (const to of MEMBERS) {
      const proxy = await TcpProxy.listen(ports.at(10 * (from + 1) + to), () => ports.at(to));
      proxies.push(running.use(proxy));
    }
  }
  await cluster.start();
  const first = await cluster.leader();
  for (const server of cluster.servers.filter((one) => one !== first)) {
    const redis = running.use(await RawClient.connect(server.respPort));
    running.use(repeat(() => redis.call('INCR', 'load')));
  }
  await cluster.kill(first);
  leader = await cluster.leader();
  cluster.restart(first);
  await cluster.serving(first);
});

afterEach(async () => {
  for (const proxy of proxies) proxy.restore();
  for (const server of cluster.servers) restoreDisk(server);
  await cluster.until('the group is healthy', async () => (await view()).health.level === 'good');
});

afterAll(() => running.disposeAsync());

it('finds nothing slow in a start, a failover and waits for a lock', async () => {
  using redis = await RawClient.connect((followers()[0] ?? leader).respPort);
  expect(await redis.call('ATOMIC.LOCK', 'lock', 'holder', '600000')).toMatch(/^:/);
  for (let waiter = 0; waiter < 10; waiter++) {
    expect(await redis.call('ATOMIC.LOCK', 'lock', `w${waiter}`, '1000', 'WAIT', '700')).toBe(
      '$-1\r\n',
    );
  }
  for (const { log } of cluster.servers)
    expect(readFileSync(log, 'utf8')).not.toMatch(/problem [A-Z]/);
});

it("names the leader's disk", async () => {
  slowDisk(leader, SLOW_SYNC_MS);
  expect(await diagnosis(leader, 'SlowDisk')).toContain('faster disk');
});

it("names the followers' disks, for which the leader waits", async () => {
  for (const follower of followers()) slowDisk(follower, SLOW_SYNC_MS);
  for (const follower of followers()) await diagnosis(follower, 'SlowDisk');
  await diagnosis(leader, 'SlowPeers');
  const { stdout } = await cluster.atomic('status', `--conf=${cluster.conf}`);
  expect(stdout).toMatch(/^Slow disk: .*3 of 3 voters reachable/m);
});

it('names the peers if the links are slow', async () => {
  for (const proxy of proxies) proxy.delay(150);
  expect(await diagnosis(leader, 'SlowPeers')).toContain('network');
  expect((await view()).health.title).toBe('Slow peers');
});

it('names a starved processor', async () => {
  await using fault = new AsyncDisposableStack();
  fault.use(
    repeat(async () => {
      leader.child.kill('SIGSTOP');
      await pause(200);
      leader.child.kill('SIGCONT');
    }),
  );
  expect(await diagnosis(leader, 'SlowProcessor')).toContain('CPU request');
});

it('names the keyspace of slow scripts', async () => {
  using redis = await RawClient.connect(leader.respPort);
  await using fault = new AsyncDisposableStack();
  fault.use(repeat(() => redis.call('EVAL', 'for i = 1, 1e7 do end', '0')));
  expect(await diagnosis(leader, 'SlowScripts')).toContain('keyspace default');
});

it('reports memory that scripts have filled, until keys are deleted', async () => {
  using redis = await RawClient.connect(leader.respPort);
  const fill = "for i = 1, 20 do redis.call('SET', ARGV[1] .. ':' .. i, string.rep('x', 1000)) end";
  let reply = '';
  for (let batch = 0; !reply.startsWith('-'); batch++)
    reply = await redis.call('EVAL', fill, '0', String(batch));
  expect(reply).toContain('OOM');
  expect(await diagnosis(leader, 'MemoryFull')).toContain("group's memory budget");
  expect((await view()).health).toMatchObject({ level: 'bad', title: 'Memory full' });
  await redis.call('DEL', '0:1', '0:2', '0:3', '0:4', '0:5');
});
