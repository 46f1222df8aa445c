import { afterEach, describe, expect } from '@jest/globals';
import { join } from 'node:path';
import { connect } from '../../../client/index.ts';
import { MembershipClient } from '../../../client/admin/membership-client.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { requires } from '../../support/requires.ts';
import { SmallDisk } from '../../support/disk/small-disk.ts';
import { checkHistoryFile } from '../../support/linearizability/history-json.ts';

/** Maximum lag, in log entries, of a follower that has caught up under load. */
const CAUGHT_UP = 100;

let disk: SmallDisk | undefined;
let cluster: ClusterProcess | undefined;

afterEach(async () => {
  await cluster?.stop();
  disk?.remove();
  [cluster, disk] = [undefined, undefined];
});

/** Starts three servers under load, with server `leader` as the leader. Server 0 has a small disk. */
async function setUp(leader: number) {
  const small = new SmallDisk(64);
  disk = small;
  const servers = new ClusterProcess({
    size: 3,
    flags: ['--raft_max_segment_size=262144', '--snapshot_interval=0', '--snapshot_log_bytes=0'],
    dataPathOf: (number) => (number === 0 ? join(small.path, 'data') : undefined),
  });
  cluster = servers;
  await servers.start();
  const admin = new MembershipClient({ group: 'Atomic', conf: servers.conf });
  const to = servers.server(leader).peer;
  await servers.until('the chosen server is the leader', async () => {
    if ((await servers.leader()).peer === to) return true;
    // A transfer can time out on a busy machine.
    await admin.transferLeader(to).catch(() => undefined);
    return false;
  });
  const history = `${servers.folder}/history.json`;
  const load = servers.inBackground(
    'bench',
    `--conf=${servers.conf}`,
    '--json',
    `--history=${history}`,
    '--duration=3600',
    // The test can end within a warm-up, whose operations do not count.
    '--warm_up=0',
    '--in_flight=32',
    // Enough to fill a segment in seconds, without taking all of the CPU.
    '--pace_ms=10',
    '--keys=16',
    '--mix=get=1,exchange=1,cas=2',
    '--timeout_ms=10000',
  );
  const lastIndex = async (number: number): Promise<number> => {
    const { peer } = servers.server(number);
    return admin.getStatus(peer).then(
      (status) => status.lastIndex,
      () => 0,
    );
  };
  const idleIndex = await lastIndex(1);
  await servers.until('the load has begun', async () => (await lastIndex(1)) > idleIndex + 100);
  const expectRecovery = async (): Promise<void> => {
    await servers.until('server 0 has caught up', async () => {
      const [last, full] = await Promise.all([lastIndex(1), lastIndex(0)]);
      return last - full < CAUGHT_UP;
    });
    load.child.kill('SIGINT');
    const { code, stderr } = await load.ended;
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    expect(checkHistoryFile(history)).toMatchObject({ ok: true, registers: 16 });
    await admin.close();
  };
  return { small, servers, admin, expectRecovery };
}

const withDisk = requires('linux', 'root', 'loopDevice');

describe('a server whose disk is full', () => {
  const cases = [
    ['stays up as a follower', 1],
    ['hands over leadership', 0],
  ] as const;
  for (const [what, leader] of cases) {
    withDisk(`${what}, and catches up once there is free space`, async () => {
      const { small, servers, admin, expectRecovery } = await setUp(leader);
      await using client = connect({ servers: servers.conf, timeoutMs: 60_000 });
      small.fill();
      await servers.until('server 0 reports a full disk and does not lead', async () => {
        const status = await admin.getStatus(servers.server(0).peer).catch(() => undefined);
        return status?.diskFull === true && status.state === 'FOLLOWER';
      });
      expect(await client.exchange(2n, 2n)).toBe(0n);
      small.free();
      await expectRecovery();
      expect(await client.get(2n)).toBe(2n);
      expect(servers.server(0).child.exitCode).toBeNull();
    });
  }
});
