// The examples of docs/guides/locks.md for the Redis port.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { once } from 'node:events';
import { connect } from '../../../client/index.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { requires } from '../../support/requires.ts';
import { goLockExample, pythonLockExample, run } from '../programs.ts';

/** A holder survives a stall of about half of this. */
const TTL_MS = 5_000;
const LOST = { code: 1, stderr: expect.stringContaining('the lock was lost') };

const cluster = new ClusterProcess({ size: 1, resp: true });
const client = connect({ servers: cluster.conf, timeoutMs: 60_000 });

beforeAll(() => cluster.start());

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

describe.each([
  ['python3', pythonLockExample],
  ['go', goLockExample],
] as const)('the example for %s', (facility, build) => {
  const test = requires(facility);

  async function start(seconds: number) {
    const url = `REDIS_URL=redis://127.0.0.1:${cluster.server(0).respPort}`;
    const ended = run('env', [url, `LOCK_TTL_MS=${TTL_MS}`, ...(await build()), String(seconds)]);
    const holding = Promise.race([once(ended.child.stdout ?? ended.child, 'data'), ended]);
    return { ended, holding };
  }

  test('waits through a restart, holds the lock beyond its TTL, and releases it', async () => {
    const reader = await client.lock('report', { shared: true });
    const { ended } = await start(TTL_MS / 1_000 + 1);
    const isBlocked = () =>
      client.withLock('report', { shared: true, waitMs: 0 }, () => false).catch(() => true);
    await cluster.until('it waits', isBlocked);
    await cluster.kill(cluster.server(0));
    cluster.restart(cluster.server(0));
    const last = await client.get('fence:atomic.lock');
    await reader.release();
    expect((await ended).stdout).toBe(`holding ${last + 1n}\n`);
    expect(await client.lookup('report')).toMatchObject({ exists: false });
  });

  test('stops when its lock is broken', async () => {
    const { ended, holding } = await start(100);
    await holding;
    for await (const { id } of client.reservations({ key: 'report' })) await client.unlock(id);
    await expect(ended).rejects.toMatchObject(LOST);
  });

  test('stops when it cannot renew its lock', async () => {
    const { ended, holding } = await start(100);
    await holding;
    await cluster.kill(cluster.server(0));
    await expect(ended).rejects.toMatchObject(LOST);
    cluster.restart(cluster.server(0));
  });
});
