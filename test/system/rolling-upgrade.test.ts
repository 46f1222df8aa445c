// Upgrades a group from the real baseline build, one member at a time, under load from old and new
// clients. The tests are the steps of one scenario and run in order.
import { credentials, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, MembershipClient, type MemberStatus } from '../../client/index.ts';
import {
  AddRequest,
  AtomicServiceClient,
  ExchangeRequest,
  type AddResponse,
} from '../../proto/gen/atomic/v1/atomic.ts';
import { FORMAT_VERSION_MAX } from '../../server/atomic/service/activation.ts';
import { called, failureOf } from '../support/atomic-grpc.ts';
import { baselineBuild, type BaselineBuild } from '../support/baseline-build.ts';
import { ClusterProcess } from '../support/cluster-process.ts';
import { programFile } from '../support/programs.ts';
import { SequentialWriter } from '../support/sequential-writer.ts';

type Build = 'old' | 'new';

const MEMBERS = [0, 1, 2];
const WRITERS_PER_CLIENT = 3;
const TIMEOUT_MS = 120_000;

const builds: Build[] = ['old', 'old', 'old'];
const writers: SequentialWriter[] = [];
const resources = new AsyncDisposableStack();
let baseline: BaselineBuild;

const cluster = new ClusterProcess({
  size: MEMBERS.length,
  firstPort: 28_140,
  programOf: (number) =>
    builds[number] === 'old' ? baseline.server : programFile('server/main.ts'),
  // A periodic snapshot would make a requested one fail as busy.
  flags: ['--snapshot_interval=0'],
  nodeFlags: ['--import', join(import.meta.dirname, '../support/frequent-self-checks.ts')],
});
const admin = resources.use(
  new MembershipClient({ group: 'Atomic', conf: cluster.conf, timeoutMs: TIMEOUT_MS }),
);
const client = resources.use(connect({ servers: cluster.conf, timeoutMs: TIMEOUT_MS }));

beforeAll(async () => {
  baseline = await baselineBuild();
  await cluster.start();
  const oldClient = (exactlyOnce: boolean) =>
    resources.use(baseline.connect({ servers: cluster.conf, timeoutMs: TIMEOUT_MS, exactlyOnce }));
  const clients = [
    [oldClient(false), false],
    [oldClient(true), true],
    [client, true],
  ] as const;
  for (const [target, exactlyOnce] of clients) {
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

it('does not apply a new operation while the leader is old', async () => {
  await transferLeadership(1);
  await expect(client.add('visits', 1n)).rejects.toMatchObject({
    code: 'upgradePending',
    outcome: 'notProposed',
    reason: 'UPGRADE_PENDING',
  });
  await writesContinue();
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
  const stock = stockClient(0);
  const exchange = (fields: Partial<ExchangeRequest>) =>
    called((done) => stock.exchange({ ...EMPTY_EXCHANGE, value: 1n, ...fields }, done));
  const calls = [
    () => add(stock, { id: 100n }),
    () => exchange({ name: 'visits' }),
    () => exchange({ id: 100n, requestId: 'first' }),
  ];
  for (const call of calls) {
    expect(await failureOf(call())).toMatchObject({
      code: status.FAILED_PRECONDITION,
      detail: {
        reason: 'UPGRADE_PENDING',
        message: expect.stringContaining(`:${cluster.server(2).port}`),
      },
    });
  }
  await expect(client.add('visits', 1n)).rejects.toMatchObject({ reason: 'UPGRADE_PENDING' });
  expect([await client.get(100n), await client.get('visits')]).toEqual([0n, 0n]);
});

it('allows a downgrade before the last member is upgraded', async () => {
  await admin.snapshot(cluster.server(0).peer);
  await writesContinue();
  await stop(0);
  await start(0, 'old');
  await transferLeadership(0);
  await stop(0);
  await start(0, 'new');
  expect((await statusOf(0)).formatVersion).toBe(1);
});

it('serves new operations at every member once the last one is upgraded', async () => {
  await stop(2);
  await start(2, 'new');
  await cluster.until('every member uses the newest format version', async () => {
    const all = await Promise.all(MEMBERS.map(statusOf));
    return all.every(({ formatVersion }) => formatVersion === FORMAT_VERSION_MAX);
  });
  await writesContinue();
  expect(await client.add('visits', 1n)).toMatchObject({ value: 1n });
  for (const member of MEMBERS) {
    const response = await add(stockClient(member), { name: 'visits', requestId: 'second' });
    expect(response.value).toBe(2n);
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
      `the group writes format version ${FORMAT_VERSION_MAX}; this program supports up to 1: upgrade it`,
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

const EMPTY_ADD = AddRequest.decode(new Uint8Array(0));
const EMPTY_EXCHANGE = ExchangeRequest.decode(new Uint8Array(0));

function stockClient(member: number): AtomicServiceClient {
  const address = `127.0.0.1:${cluster.server(member).port}`;
  return resources.adopt(
    new AtomicServiceClient(address, credentials.createInsecure()),
    (stock) => {
      stock.close();
    },
  );
}

function add(stock: AtomicServiceClient, fields: Partial<AddRequest>): Promise<AddResponse> {
  return called((done) => stock.add({ ...EMPTY_ADD, ...fields }, done));
}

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
