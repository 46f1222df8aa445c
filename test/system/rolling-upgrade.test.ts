// Upgrades a group from this build to an invented next format version, one member at a time and
// under load. The tests are the steps of one scenario and run in order.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, MembershipClient, type MemberStatus } from '../../client/index.ts';
import { NEWEST_FORMAT } from '../../server/atomic/service/format-check.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { programFile } from '../support/processes/programs.ts';
import { SequentialWriter } from '../support/client/sequential-writer.ts';

type Build = 'old' | 'new';

const NEXT_FORMAT = NEWEST_FORMAT + 1;
const NEXT_SERVER = join(import.meta.dirname, '../support/processes/next-format-server.ts');
const MEMBERS = [0, 1, 2];
const WRITERS_PER_CLIENT = 3;
const TIMEOUT_MS = 120_000;

const builds: Build[] = ['old', 'old', 'old'];
const writers: SequentialWriter[] = [];
const resources = new AsyncDisposableStack();

const cluster = new ClusterProcess({
  size: MEMBERS.length,
  firstPort: 28_140,
  programOf: (number) => (builds[number] === 'old' ? programFile('server/main.ts') : NEXT_SERVER),
  // A periodic snapshot would make a requested one fail as busy.
  flags: ['--snapshot_interval=0'],
  nodeFlags: ['--import', join(import.meta.dirname, '../support/preloads/frequent-self-checks.ts')],
});
const admin = resources.use(
  new MembershipClient({ group: 'Atomic', conf: cluster.conf, timeoutMs: TIMEOUT_MS }),
);
const client = resources.use(connect({ servers: cluster.conf, timeoutMs: TIMEOUT_MS }));

beforeAll(async () => {
  await cluster.start();
  for (const exactlyOnce of [false, true]) {
    const target = resources.use(
      connect({ servers: cluster.conf, timeoutMs: TIMEOUT_MS, exactlyOnce }),
    );
    for (let count = 0; count < WRITERS_PER_CLIENT; count++) {
      writers.push(new SequentialWriter(target, { id: BigInt(writers.length), exactlyOnce }));
    }
  }
  await writesContinue();
});

afterAll(async () => {
  const stopped = writers.map((writer) => writer.stop());
  await resources.disposeAsync();
  await Promise.all(stopped);
  await cluster.stop();
});

it('installs a snapshot from an old leader on a new follower', async () => {
  await stopAndCompact(0);
  await start(0, 'new');
});

it('finds equal state hashes in a self-check by a new leader', async () => {
  await stopAndCompact(2, { leader: 0 });
  await selfCheckAgrees(0);
});

it('installs a snapshot from a new leader on an old follower', async () => {
  await start(2, 'old');
});

it('finds equal state hashes in a self-check by an old leader', async () => {
  await stop(1);
  await transferLeadership(2);
  await selfCheckAgrees(2);
  await start(1, 'new');
});

it('rejects new operations and names the member that is still old', async () => {
  await transferLeadership(0);
  await client.add('visits', 1n);
  await expect(client.delete('visits')).rejects.toMatchObject({
    code: 'upgradePending',
    outcome: 'notProposed',
    message: expect.stringContaining(`remove ${cluster.server(2).peer}`),
  });
  expect(await client.get('visits')).toBe(1n);
});

it('allows a downgrade before the last member is upgraded', async () => {
  await admin.snapshot(cluster.server(0).peer);
  await writesContinue();
  await stop(0);
  await start(0, 'old');
  await transferLeadership(0);
  await stop(0);
  await start(0, 'new');
  expect((await statusOf(0)).formatVersion).toBe(NEWEST_FORMAT);
});

it('serves new operations at every member once the last one is upgraded', async () => {
  await stop(2);
  await start(2, 'new');
  await cluster.until('every member uses the newest format version', async () => {
    const all = await Promise.all(MEMBERS.map(statusOf));
    return all.every(({ formatVersion }) => formatVersion === NEXT_FORMAT);
  });
  await writesContinue();
  for (const member of MEMBERS) {
    const servers = cluster.server(member).peer;
    await using pinned = connect({ servers, direct: false, timeoutMs: TIMEOUT_MS });
    expect(await pinned.delete('visits')).toMatchObject({ existed: true });
    await pinned.add('visits', 2n);
  }
});

it('does not start the old build on an upgraded directory, and says why', async () => {
  const server = cluster.server(1);
  // The format version is first only in the log, and then only in the snapshot.
  for (const snapshots of [0, 2]) {
    await saveSnapshots([1], snapshots);
    await stop(1);
    const logged = readFileSync(server.log, 'utf8').length;
    builds[1] = 'old';
    cluster.restart(server);
    await cluster.until('the old build exits', () => Promise.resolve(!isRunning(1)));
    expect(server.child.exitCode).not.toBe(0);
    expect(readFileSync(server.log, 'utf8').slice(logged)).toContain(
      `the group writes format version ${NEXT_FORMAT}; this program supports up to ${NEWEST_FORMAT}: upgrade it`,
    );
    await start(1, 'new');
  }
});

it('has lost no write and applied none twice', async () => {
  await transferLeadership(1);
  await selfCheckAgrees(1);
  await Promise.all(writers.map((writer) => writer.stop()));
  for (const { id, acknowledged, failure } of writers) {
    expect(failure).toBeUndefined();
    expect(await client.get(id)).toBe(acknowledged);
  }
  expect(await client.get('visits')).toBe(2n);
  expect(MEMBERS.filter(isRunning)).toEqual(MEMBERS);
});

function statusOf(member: number): Promise<MemberStatus> {
  return admin.getStatus(cluster.server(member).peer);
}

function isRunning(member: number): boolean {
  const { exitCode, signalCode } = cluster.server(member).child;
  return exitCode === null && signalCode === null;
}

/** Waits until every writer has made progress. @throws the failure of a writer. */
async function writesContinue(): Promise<void> {
  for (const writer of writers) {
    const before = writer.acknowledged;
    await cluster.until(`counter ${writer.id} is written`, () => {
      expect(writer.failure).toBeUndefined();
      return Promise.resolve(writer.acknowledged > before + 1n);
    });
  }
}

async function stop(member: number): Promise<void> {
  expect(await cluster.kill(cluster.server(member), 'SIGTERM')).toBe(0);
  await writesContinue();
}

/** Starts a stopped member and waits until it has caught up. */
async function start(member: number, build: Build): Promise<void> {
  const { committedIndex } = await statusOf((await cluster.leader()).number);
  builds[member] = build;
  cluster.restart(cluster.server(member));
  await cluster.serving(cluster.server(member));
  await cluster.until(`member ${member} catches up`, async () => {
    return (await statusOf(member)).knownAppliedIndex >= committedIndex;
  });
  await writesContinue();
}

async function transferLeadership(member: number): Promise<void> {
  await cluster.until(`member ${member} is the leader`, async () => {
    if ((await cluster.leader()).number === member) return true;
    // A transfer can time out on a busy machine.
    await admin.transferLeader(cluster.server(member).peer).catch(() => undefined);
    return false;
  });
  await writesContinue();
}

async function saveSnapshots(members: readonly number[], count: number): Promise<void> {
  for (let saved = 0; saved < count; saved++) {
    await writesContinue();
    for (const member of members) await admin.snapshot(cluster.server(member).peer);
  }
}

/** Stops a member and compacts the others' logs, so that it can catch up only by a snapshot. */
async function stopAndCompact(member: number, { leader = 1 } = {}): Promise<void> {
  const others = MEMBERS.filter((other) => other !== member);
  await stop(member);
  await transferLeadership(leader);
  const { lastIndex } = await statusOf(leader);
  // A member compacts its log up to its previous snapshot.
  await saveSnapshots(others, 2);
  for (const other of others) {
    await cluster.until(`member ${other} has compacted its log`, async () => {
      return (await statusOf(other)).firstIndex > lastIndex + 1;
    });
  }
}

/**
 * Waits for a self-check in which a majority has the same hash. While one member is stopped, that
 * requires both remaining members.
 */
async function selfCheckAgrees(leader: number): Promise<void> {
  const checks = async (result: string): Promise<number> => {
    const metrics = await (await cluster.http(cluster.server(leader), '/metrics'))?.text();
    const sample = new RegExp(`^atomic_state_checks_total{.*result="${result}".*} (\\d+)$`, 'm');
    return Number(sample.exec(metrics ?? '')?.[1] ?? 0);
  };
  const before = await checks('agrees');
  await cluster.until('a self-check agrees', async () => {
    expect(await checks('differs')).toBe(0);
    await transferLeadership(leader);
    return (await checks('agrees')) > before;
  });
}
