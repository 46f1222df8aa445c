import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MembershipClient } from '../../../client/admin/membership-client.ts';
import { leasePort, leasePorts } from '../../support/network/port-lease.ts';
import { ClusterProcess, type ServerProcess } from '../../support/processes/cluster-process.ts';
import { checkHistoryFile } from '../../support/linearizability/history-json.ts';
import { toPeerId } from '../../../common/model/peer-id.ts';

const ports = leasePorts();
/** Addresses of all servers that are members at some point in the test. */
const CONF = `--conf=${[0, 1, 2, 3, 4].map((n) => `127.0.0.1:${String(ports.at(n))}`).join(',')}`;

const cluster = new ClusterProcess({ size: 1, ports });

beforeAll(async () => {
  await cluster.start();
});

afterAll(async () => {
  await cluster.stop();
});

const peer = (number: number): string => cluster.server(number).peer;
const peers = (...numbers: readonly number[]): string => numbers.map(peer).join(',');

async function admin(command: string, ...flags: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.atomic(
    'admin',
    command,
    '--group=Atomic',
    CONF,
    '--timeout_ms=20000',
    // Enough to outlast an election.
    '--max_retry=10',
    ...flags,
  );
  return code === 0 ? stdout.trim() : `exit ${String(code)}: ${stderr.trim()}`;
}

const onPeer = (command: string, number: number): Promise<string> =>
  admin(command, `--peer=${peer(number)}`);

/** Starts a server that waits to be added. */
async function startNewMember(): Promise<ServerProcess> {
  const server = cluster.addServer();
  await cluster.until('the new member is up', async () => {
    return (await cluster.http(server, '/healthz'))?.ok === true;
  });
  return server;
}

async function members(): Promise<readonly string[]> {
  const lines = (await admin('list_peers')).split('\n');
  return lines.map((line) => line.replace(/^\S+/, (printed) => toPeerId(printed))).sort();
}

/** Waits for a leader and returns its server number. */
async function leader(): Promise<number> {
  let number = -1;
  await cluster.until('get_leader names a server', async () => {
    const found = await admin('get_leader');
    number = cluster.servers.findIndex((server) => server.peer === toPeerId(found));
    return number >= 0;
  });
  return number;
}

/** Starts background clients. `end` stops them and checks their results. */
function load(): { end(): Promise<void> } {
  const flags = [CONF, '--json', '--timeout_ms=5000'];
  const history = `${cluster.folder}/history.json`;
  const bench = cluster.inBackground(
    'bench',
    ...flags,
    `--history=${history}`,
    '--duration=3600',
    '--in_flight=2',
    '--keys=1',
    '--mix=get=1,exchange=1,cas=2',
    '--pace_ms=20',
  );
  // One request per second and counter is enough, because throughput is not tested.
  const count = cluster.inBackground('count', ...flags, '--thread_num=2', '--log_each_request');
  return {
    async end() {
      for (const { child } of [bench, count]) child.kill('SIGINT');
      const benched = await bench.ended;
      expect(checkHistoryFile(history)).toMatchObject({ ok: true, registers: 1 });
      const counted = await count.ended;
      expect(JSON.parse(counted.stdout.trimEnd().split('\n').at(-1) ?? '')).toMatchObject({
        broken: null,
        counters: [
          { id: 'atomic-count:1', startValue: '0' },
          { id: 'atomic-count:2', startValue: '0' },
        ],
      });
      expect([benched.code, counted.code]).toEqual([0, 0]);
    },
  };
}

describe('atomic admin changes the members of real servers under load', () => {
  it('addAndRemovePeer, setPeer, cliChangePeers, changePeer: grows, transfers leadership, replaces members, shrinks, and recovers from a loss of quorum', async () => {
    const working = load();
    const { peer: third } = await startNewMember().then(startNewMember);
    expect(await onPeer('add_peer', 1)).toContain(`changed from ${peer(0)} to ${peers(0, 1)}`);
    expect(await admin('add_peer', `--peer=${third}`)).toContain(`to ${peers(0, 1, 2)}`);
    expect(await members()).toEqual([peer(0), peer(1), peer(2)]);

    // Transfer leadership to a chosen member.
    await cluster.until('member 1 leads', async () => (await onPeer('transfer_leader', 1)) === '');
    for (const number of [0, 1, 2]) expect(await onPeer('snapshot', number)).toBe('');
    expect(await onPeer('get_status', 2)).toMatch(/snapshotIndex: [1-9]/);

    // Add a learner, which receives a snapshot and the log, and then promote it.
    await startNewMember();
    expect(await onPeer('add_learner', 3)).toBe('');
    expect(await members()).toEqual([peer(0), peer(1), peer(2), `${peer(3)} learner`]);
    expect(await onPeer('promote_learner', 3)).toBe('');
    expect(await members()).toEqual([peer(0), peer(1), peer(2), peer(3)]);

    // Replace several members at once by joint consensus. One removed member returns as a learner.
    await startNewMember();
    const replaced = await admin('change_peers', `--new_peers=${peers(1, 3, 4)}`);
    expect(replaced).toContain(`to ${peers(1, 3, 4)}`);
    expect(await onPeer('add_learner', 0)).toBe('');
    expect(await onPeer('remove_learner', 0)).toBe('');
    expect(await members()).toEqual([peer(1), peer(3), peer(4)]);

    // Remove the leader and add it again.
    const leaving = await leader();
    expect(await onPeer('remove_peer', leaving)).toContain('changed from');
    await cluster.until('another server is the leader', async () => (await leader()) !== leaving);
    expect(await onPeer('add_peer', leaving)).toContain('changed from');
    expect(await members()).toEqual([peer(1), peer(3), peer(4)]);
    await working.end();

    await rejectsInvalidChanges();
    await survivesLossOfQuorum();
  });
});

async function rejectsInvalidChanges(): Promise<void> {
  await using client = new MembershipClient({ group: 'Atomic', conf: CONF.slice(7), maxRetry: 10 });
  const { configurationIndex } = await client.listPeers();
  const expectedConfigurationIndex = configurationIndex - 1;
  const change = client.addLearner(peer(0), { expectedConfigurationIndex });
  await expect(change).rejects.toMatchObject({ code: 'ESTALE', outcome: 'notProposed' });
  const rejected = await admin(
    'add_peer',
    `--peer=127.0.0.1:${leasePort()}`,
    '--timeout_ms=3000',
    '--max_retry=3',
  );
  expect(rejected).toMatch(/exit 255: atomic: .*127\.0\.0\.1/);
  expect(await members()).toEqual([peer(1), peer(3), peer(4)]);
}

async function survivesLossOfQuorum(): Promise<void> {
  const value = (await cluster.atomic('get', 'atomic-count:1', CONF, '--timeout_ms=20000')).stdout;
  const survivor = await leader();
  const others = [1, 3, 4].filter((number) => number !== survivor).map((n) => cluster.server(n));
  await Promise.all(others.map((server) => cluster.kill(server)));
  // Use another counter, because this write may still commit after the reset to one voter.
  expect(await cluster.atomic('exchange', '9', '1', CONF)).not.toMatchObject({ code: 0 });
  const to = `--new_peers=${peer(survivor)}`;
  expect(await admin('reset_peer', `--peer=${peer(survivor)}`, to)).toMatch(/^Reset the voters/);
  expect(await cluster.atomic('get', 'atomic-count:1', CONF, '--timeout_ms=20000')).toMatchObject({
    stdout: value,
  });
  expect(await members()).toEqual([peer(survivor)]);
}
