import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { MembershipClient } from '../../client/admin/membership-client.ts';
import { connect } from '../../client/index.ts';
import { ClusterProcess, type ServerProcess } from '../support/cluster-process.ts';
import { requires } from '../support/requires.ts';

const flags = ['--snapshot_interval=0'];
const cluster = new ClusterProcess({ size: 3, firstPort: 30_210, flags });

beforeAll(async () => {
  await cluster.start();
});

afterAll(async () => {
  await cluster.stop();
});

/** Holds every fdatasync of the server until the returned process is killed. */
async function holdSyncs({ child }: ServerProcess): Promise<ChildProcess> {
  const hold = ['-e', 'trace=fdatasync', '-e', 'inject=fdatasync:delay_enter=600s'];
  const strace = spawn('strace', ['-f', '-o', '/dev/null', '-p', String(child.pid), ...hold]);
  // strace prints a message once it has attached to all threads.
  const [output] = (await once(strace.stderr, 'data')) as [Buffer];
  expect(output.toString()).toContain('attached');
  return strace;
}

async function reportsTolerance(tolerance: number): Promise<boolean> {
  const metrics = await (await cluster.http(await cluster.leader(), '/metrics'))?.text();
  return new RegExp(`fault_tolerance\\{.*\\} ${tolerance}$`, 'm').test(metrics ?? '');
}

describe('a leader whose sync does not return', () => {
  requires(
    'linux',
    'root',
    'strace',
  )('hands over, and is neither ready nor counted until the sync returns', async () => {
    await using client = connect({ servers: cluster.conf, timeoutMs: 60_000, exactlyOnce: true });
    await using admin = new MembershipClient({ group: 'Atomic', conf: cluster.conf });
    const stalled = await cluster.leader();
    const strace = await holdSyncs(stalled);
    try {
      await cluster.until('another member leads and reports no tolerance', async () => {
        await client.add(1n, 1n);
        return (await cluster.leader()) !== stalled && (await reportsTolerance(0));
      });
      await cluster.until('the stalled member is not ready', async () => {
        const response = await cluster.http(stalled, '/readyz');
        return response?.status === 503 && (await response.text()).includes('sync');
      });
      const { problems } = await admin.getStatus(stalled.peer);
      expect(problems).toMatchObject([{ kind: 'SyncStalled', active: true }]);
    } finally {
      strace.kill('SIGKILL');
    }
    await cluster.serving(stalled);
    await cluster.until('the group has its full tolerance', () => reportsTolerance(1));
  });
});
