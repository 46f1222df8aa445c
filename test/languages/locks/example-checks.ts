// The tests that every example of docs/guides/locks.md must pass.
import { afterEach, beforeEach, expect } from '@jest/globals';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { hostname } from 'node:os';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { leasePorts } from '../../support/network/port-lease.ts';
import { TcpProxy } from '../../support/network/tcp-proxy.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { requires, type Facility } from '../../support/requires.ts';
import { run, type Command } from '../programs.ts';

/** A holder survives a stall of about half of this. */
const TTL_MS = 5_000;
const ENDLESS_MS = 100_000;
const LOST = { code: 1, stderr: expect.stringContaining('the lock was lost') };

export type LockExample = {
  readonly facilities: readonly Facility[];
  readonly build: () => Promise<Command>;
  /** More than its client has connections. */
  readonly tasks: number;
  /** Options of the client, as the query of its URL, for a second run under load. */
  readonly query?: string;
  /** It uses one of our packages, and reads ATOMIC_URL in place of REDIS_URL. */
  readonly usesGrpc?: boolean;
};

/** Returns the output of tasks that hold the lock one after the other. */
export function turnsUpTo(lastFence: bigint, tasks = 1): string {
  const fences = Array.from({ length: tasks }, (_, task) => Number(lastFence) - tasks + 1 + task);
  return fences.map((fence) => `holding ${fence}\ndone ${fence}\n`).join('');
}

/** Defines the tests of an example. Call it inside `describe`. */
export function testLockExample({ facilities, build, tasks, query, usesGrpc }: LockExample): void {
  const test = requires(...facilities);
  let cluster: ClusterProcess;
  let client: AtomicClient;
  let child: ChildProcess | undefined;

  beforeEach(async () => {
    cluster = new ClusterProcess({ size: 1, resp: true });
    client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
    await cluster.start();
    await client.add('started', 1n);
  });

  afterEach(async () => {
    child?.kill('SIGKILL');
    await client.close();
    await cluster.stop();
  });

  const variable = usesGrpc === true ? 'ATOMIC_URL' : 'REDIS_URL';
  const scheme = usesGrpc === true ? 'atomicraft' : 'redis';
  const serverPort = () => cluster.server(0)[usesGrpc === true ? 'port' : 'respPort'];
  const lastFence = () => client.get('fence:atomic.lock');
  const urlOf = (port = serverPort()) => `${scheme}://127.0.0.1:${port}`;

  async function start(settings: Record<string, string | number>) {
    const variables = Object.entries({ [variable]: urlOf(), LOCK_TTL_MS: TTL_MS, ...settings });
    const ended = run('env', [...variables.map((pair) => pair.join('=')), ...(await build())]);
    child = ended.child;
    const holding = Promise.race([once(child.stdout ?? child, 'data'), ended]);
    return { ended, holding };
  }

  async function holders(): Promise<string[]> {
    const tokens: string[] = [];
    for await (const { id } of client.reservations({ key: 'report' })) tokens.push(id);
    return tokens;
  }

  test('waits through a restart, and releases the lock', async () => {
    const reader = await client.lock('report', { shared: true });
    const { ended } = await start({ WORK_MS: 50 });
    const isBlocked = () =>
      client.withLock('report', { shared: true, waitMs: 0 }, () => false).catch(() => true);
    await cluster.until('it waits', isBlocked);
    await cluster.kill(cluster.server(0));
    cluster.restart(cluster.server(0));
    await reader.release();
    expect((await ended).stdout).toBe(turnsUpTo(await lastFence()));
    expect(await lastFence()).toBeGreaterThan(reader.fence);
    expect(await client.lookup('report')).toMatchObject({ exists: false });
  });

  for (const options of query === undefined ? [''] : ['', query]) {
    test(`gives each of ${tasks} tasks its turn, with ${options || 'its own settings'}`, async () => {
      // With this TTL, only an unlock can free the lock.
      const load = { TASKS: tasks, WORK_MS: 50, LOCK_TTL_MS: 3_600_000 };
      const { ended } = await start({ ...load, [variable]: urlOf() + options });
      await cluster.until('all tasks are done', () => ended.child.exitCode !== null);
      expect((await ended).stdout).toBe(turnsUpTo(await lastFence(), tasks));
    });
  }

  test('holds the lock beyond its TTL while the other tasks wait, and names its process', async () => {
    const { ended, holding } = await start({ TASKS: tasks, WORK_MS: ENDLESS_MS });
    await holding;
    const [token] = await holders();
    expect(token?.split(/[:@]/)).toEqual(
      expect.arrayContaining([hostname(), String(ended.child.pid)]),
    );
    await expect(client.lock('report', { waitMs: TTL_MS + 1_000 })).rejects.toMatchObject({
      code: 'lockNotGranted',
    });
    expect(await holders()).toEqual([token]);
  });

  test('does not use a grant that has expired before it arrives', async () => {
    using lease = leasePorts();
    await using proxy = await TcpProxy.listen(lease.first, serverPort);
    proxy.onSent = (_, bytes) => {
      if (!bytes.includes(usesGrpc === true ? 'report' : 'ATOMIC.LOCK')) return;
      child?.kill('SIGSTOP');
      proxy.onSent = undefined;
    };
    // The pause is shorter than the client's timeout, so the example still reads the grant.
    const { ended } = await start({
      [variable]: urlOf(lease.first),
      LOCK_TTL_MS: 3_000,
      WORK_MS: 0,
    });
    await cluster.until('it is granted', async () => (await holders()).length > 0);
    const between = await client.withLock('report', ({ fence }) => {
      ended.child.kill('SIGCONT');
      return fence;
    });
    expect((await ended).stdout).toBe(turnsUpTo(between + 1n));
  });

  test('stops when its lock is broken', async () => {
    const { ended, holding } = await start({ WORK_MS: ENDLESS_MS });
    await holding;
    for (const token of await holders()) await client.unlock(token);
    await expect(ended).rejects.toMatchObject(LOST);
  });

  test('stops when it cannot renew its lock', async () => {
    const { ended, holding } = await start({ WORK_MS: ENDLESS_MS });
    await holding;
    await cluster.kill(cluster.server(0));
    await expect(ended).rejects.toMatchObject(LOST);
    cluster.restart(cluster.server(0));
  });
}
