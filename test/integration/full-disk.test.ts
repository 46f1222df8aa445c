import { afterEach, describe, expect } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../client/index.ts';
import { MembershipClient } from '../../client/admin/membership-client.ts';
import { ClusterProcess, type ServerProcess } from '../support/cluster-process.ts';
import { requires } from '../support/requires.ts';
import { SmallDisk } from '../support/small-disk.ts';

/** Maximum lag, in log entries, of a follower that has caught up under load. */
const CAUGHT_UP = 100;
/** Free space that is enough for small files but not for a log segment. */
const FREE_BYTES = 150_000;

let disk: SmallDisk | undefined;
let cluster: ClusterProcess | undefined;
let endSupervision = (): void => undefined;

afterEach(async () => {
  endSupervision();
  await cluster?.stop();
  disk?.remove();
  [cluster, disk] = [undefined, undefined];
});

/**
 * Starts three servers under load, with server `leader` as the leader. Server 0 has a small disk
 * and is restarted whenever it exits, as under a supervisor.
 */
async function setUp(leader: number) {
  const small = new SmallDisk(64);
  disk = small;
  const servers = new ClusterProcess({
    size: 3,
    firstPort: 27_000,
    flags: ['--raft_max_segment_size=262144', '--snapshot_interval=0', '--snapshot_log_bytes=0'],
    dataPathOf: (number) => (number === 0 ? join(small.path, 'data') : undefined),
  });
  cluster = servers;
  await servers.start();
  const supervised = supervise(servers, servers.server(0));
  const admin = new MembershipClient({ group: 'Atomic', conf: servers.conf });
  const to = servers.server(leader).peer;
  await admin.transferLeader(to);
  await servers.until(
    'the chosen server is the leader',
    async () => (await admin.getStatus(to)).state === 'LEADER',
  );
  const load = servers.inBackground(
    'bench',
    `--conf=${servers.conf}`,
    '--json',
    '--verify',
    '--duration=3600',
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
  const expectRecovery = async (): Promise<void> => {
    await servers.until('server 0 has caught up', async () => {
      const [last, full] = await Promise.all([lastIndex(1), lastIndex(0)]);
      return last - full < CAUGHT_UP;
    });
    load.child.kill('SIGINT');
    const { stdout, stderr, code } = await load.ended;
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    expect(JSON.parse(stdout)).toMatchObject({ verdict: { ok: true, registers: 16 } });
    supervised.end();
    await admin.close();
  };
  return { small, servers, supervised, goodEnd: expectRecovery };
}

/** Restarts the server whenever it exits, and records its exit codes. */
function supervise(servers: ClusterProcess, server: ServerProcess) {
  const codes: (number | null)[] = [];
  let ended = false;
  const watch = (): void => {
    server.child.once('exit', (code) => {
      if (ended) return;
      codes.push(code);
      servers.restart(server);
      watch();
    });
  };
  watch();
  const end = (): void => {
    ended = true;
  };
  endSupervision = end;
  return { codes, end };
}

const withDisk = requires('linux', 'root', 'loopDevice');

describe('a server whose disk is full', () => {
  const cases = [
    ['exits as a follower while the others continue', 1],
    ['exits as the leader and is replaced', 0],
  ] as const;
  for (const [what, leader] of cases) {
    withDisk(`${what}, and rejoins once there is free space`, async () => {
      const { small, servers, supervised, goodEnd: expectRecovery } = await setUp(leader);
      await using client = connect({ servers: servers.conf, timeoutMs: 20_000 });
      small.fill();
      await servers.until('the server has exited twice', () =>
        Promise.resolve(supervised.codes.length > 1),
      );
      expect(new Set(supervised.codes)).not.toContain(0);
      expect(readFileSync(servers.server(0).log, 'utf8')).toContain('no space left on device');
      expect(await client.exchange(2n, 2n)).toBe(0n);
      small.free();
      await expectRecovery();
      expect(await client.get(2n)).toBe(2n);
    });
  }

  withDisk('loses leadership when there is no space for a new log segment', async () => {
    const { small, servers, goodEnd: expectRecovery } = await setUp(0);
    await using client = connect({ servers: servers.conf, timeoutMs: 20_000 });
    small.fill(FREE_BYTES);
    const another = async (): Promise<boolean> => (await servers.leader()).number !== 0;
    await servers.until('another server is the leader', another);
    expect(await client.exchange(2n, 2n)).toBe(0n);
    small.free();
    await expectRecovery();
  });
});
