// Runs a real release ("old") and this build ("new") in one group. The calls are in
// test/support/mixed-versions. The tests of each block are the steps of a scenario, and the last
// block checks that the others have left out no method.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { AtomicClient, Reservation } from '../../../client/index.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import { CliServiceService as CLI } from '../../../proto/gen/raft/v1/cli.ts';
import { NEWEST_FORMAT } from '../../../common/counters/format.ts';
import { recordWarnings } from '../../support/client/warnings.ts';
import * as admin from '../../support/mixed-versions/administration.ts';
import { runBucketCases } from '../../support/mixed-versions/bucket-cases.ts';
import { runClientCases } from '../../support/mixed-versions/client-cases.ts';
import { runCorrectionCases } from '../../support/mixed-versions/correction-cases.ts';
import { EXAMPLES_SINCE, runExampleCases } from '../../support/mixed-versions/example-cases.ts';
import {
  ADDED_METHODS,
  runGrpcCases,
  runSnapshotCases,
} from '../../support/mixed-versions/grpc-cases.ts';
import {
  CountingWriter,
  LOAD_USER,
  overClient,
  overRedis,
  overUnaryCalls,
} from '../../support/mixed-versions/load.ts';
import { runHashCases } from '../../support/mixed-versions/hash-cases.ts';
import { runKindCases } from '../../support/mixed-versions/kind-cases.ts';
import { runLockCases } from '../../support/mixed-versions/lock-cases.ts';
import {
  GROUP,
  logIn,
  MemberCaller,
  PASSWORD,
  SECRET,
  TIMEOUT_MS,
  urlOf,
} from '../../support/mixed-versions/member-caller.ts';
import {
  ADDED_COMMANDS,
  hasRedisCase,
  runRedisCases,
} from '../../support/mixed-versions/redis-cases.ts';
import { SequenceCases, SEQUENCES_FLAG } from '../../support/mixed-versions/sequence-cases.ts';
import { usersAt, usersOf, type Target } from '../../support/mixed-versions/target.ts';
import { runTextCases } from '../../support/mixed-versions/text-cases.ts';
import { definedMethods } from '../../support/network/defined-methods.ts';
import { UpgradingGroup, type Version } from '../../support/processes/upgrading-group.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { oldAndNewBuilds } from '../../support/releases/builds.ts';
import { fixturesOf, linesOf } from '../../support/releases/fixtures.ts';
import {
  OLDEST_PEER as release,
  releaseHas,
  type VersionNumber,
} from '../../support/releases/releases.ts';
import { elementsOf, type RawClient } from '../../support/resp/raw-client.ts';

const VERSIONS = ['old', 'new'] as const;
const MEMBERS = [0, 1, 2];
const DAY_MS = 86_400_000;
/** No token returns during the test. */
const RATE = { count: 20, periodMs: 100 * DAY_MS };

/** Whether each build has what the version `since` has added. */
const has: Record<Version, (since: VersionNumber) => boolean> = {
  old: (since) => releaseHas(release, since),
  new: () => true,
};

const warnings = recordWarnings();
const builds = await oldAndNewBuilds(release);
const folder = mkdtempSync(join(tmpdir(), 'atomicraft-mixed-'));
const common = {
  programs: { old: builds.old.server, new: builds.new.server },
  secret: SECRET,
  flags: [
    `--auth_secret_file=${folder}/secret`,
    `--users_file=${folder}/users.json`,
    SEQUENCES_FLAG,
  ],
};
/** The gRPC methods that have succeeded at a member of each version. */
const served = { old: new Set<string>(), new: new Set<string>() };

beforeAll(async () => {
  writeFileSync(join(folder, 'secret'), SECRET);
  const users = [...usersOf(MEMBERS), { name: LOAD_USER, password: PASSWORD }];
  await writeUsersFile(join(folder, 'users.json'), users);
});

afterAll(() => {
  rmSync(folder, { recursive: true });
});

function callerOf(group: UpgradingGroup, member: number): MemberCaller {
  const onSuccess = (path: string) => served[group.versionOf(member)].add(path);
  return new MemberCaller(group.cluster.server(member), onSuccess);
}

/** Waits until the members have applied the same entries, and compares their state hashes. */
async function expectEqualStates(group: UpgradingGroup, members: readonly number[]): Promise<void> {
  await group.cluster.until('the members have applied the same entries', async () => {
    const disks = await Promise.all(
      members.map(async (member) => {
        using caller = callerOf(group, member);
        return await caller.call(CLI.getReplica, { groupId: GROUP, verify: false });
      }),
    );
    if (new Set(disks.map((disk) => disk.knownAppliedIndex)).size > 1) return false;
    const hashes = new Set(disks.map(({ stateHash }) => stateHash));
    expect([...hashes]).toEqual([expect.stringMatching(/./)]);
    return true;
  });
}

describe(`a group that is upgraded from ${release.version} under load`, () => {
  const resources = new AsyncDisposableStack();
  /** The writers of our clients, which hide the restart of their member. */
  const clientWriters: CountingWriter[] = [];
  /** The other writers of each member. They pause for its restart, which breaks their connections. */
  const plainWriters: CountingWriter[][] = [];
  const writers = () => [...clientWriters, ...plainWriters.flat()];
  /** The IDs of the reservations that stay open until the upgrade is complete. */
  const open: string[] = [];
  const sequenceCases = new SequenceCases();
  /** All members start with it, as the operator's pods do. The release ignores it. */
  const env = { ATOMIC_KEEP_FORMAT: String(release.format) };
  const event = (once: string) => ({ once, onceTtlMs: DAY_MS });
  const metered = [{ key: 'metered', amount: 10n, max: 1_000n }];
  /** It is made in the release's format, and settled in the newest. */
  let stream: Reservation;
  let group: UpgradingGroup;
  let clients: Record<Version, AtomicClient>;

  beforeAll(async () => {
    // An unplanned election would fail some cases, such as WATCH.
    const options = { size: 3, resp: true, electionTimeoutMs: 3_000, env };
    const afterChange = async (): Promise<void> => {
      await clients.old.add('changes');
    };
    group = resources.use(new UpgradingGroup({ ...common, ...options, afterChange }));
    await group.cluster.start();
    const { servers } = group.cluster;
    const connect = (version: Version, at: typeof servers): AtomicClient => {
      const settings = { direct: at === servers, timeoutMs: TIMEOUT_MS };
      const client = resources.use(builds[version].client.connect(urlOf(LOAD_USER, at), settings));
      const key = `${version} client of ${at.map(({ number }) => number).join()}`;
      clientWriters.push(new CountingWriter(key, () => overClient(client)));
      return client;
    };
    clients = { old: connect('old', servers), new: connect('new', servers) };
    for (const server of servers) {
      for (const version of VERSIONS) connect(version, [server]);
      plainWriters.push([
        new CountingWriter(`Redis at ${server.number}`, () => overRedis(server)),
        new CountingWriter(`gRPC at ${server.number}`, () => overUnaryCalls(server)),
      ]);
    }
    await loadContinues();
  });

  afterAll(async () => {
    const stopped = writers().map((writer) => writer.stop());
    await resources.disposeAsync();
    await Promise.all(stopped);
  });

  it('passes the cases before the upgrade, so they describe the release', async () => {
    await group.untilFormat(release.format);
    await clients.old.add('events', 1n, event('before the upgrade'));
    await expectServing({ leader: 0 });
  });

  it('serves with an old leader and a new follower', async () => {
    await restart(0, 'new', { snapshotFrom: 1 });
    await expectServing({ leader: 1 });
  });

  it('serves with a new leader and old followers', async () => {
    await expectServing({ leader: 0 });
  });

  it('applies an entry with the scripts of several keyspaces at old followers', async () => {
    const leader = group.cluster.server(0);
    using open = new DisposableStack();
    const connections: RawClient[] = [];
    for (const member of MEMBERS)
      connections.push(open.use(await logIn(leader, usersAt(member).keyspace)));
    await Promise.all(writers().map((writer) => writer.stop()));
    for (const value of [1, 2, 3]) {
      // The leader then reads all scripts in one turn.
      leader.child.kill('SIGSTOP');
      const replies = connections.map((each) =>
        each.call('EVAL', "return redis.call('INCR', 'in one entry')", '0'),
      );
      leader.child.kill('SIGCONT');
      expect(await Promise.all(replies)).toEqual(MEMBERS.map(() => `:${value}\r\n`));
    }
    await expectEqualStates(group, MEMBERS);
  });

  it('serves after a member has returned to the old version', async () => {
    await restart(1, 'new');
    await restart(0, 'old', { snapshotFrom: 1 });
    await expectServing({ leader: 0 });
  });

  it('keeps the delayed format after the last member is upgraded', async () => {
    await restart(0, 'new');
    await group.transferLeadership(2);
    expect((await group.statusOf(2)).formatVersion).toBe(release.format);
    // Some of these expire during the last restart, and the others after it.
    for (const ttlMs of [500, 1_000, 2_000, 4_000, 8_000]) {
      await reserve('released', { ttlMs });
      await reserve('kept', { ttlMs, keepOnExpiry: true });
    }
    await restart(2, 'new');
    await expectServing({ leader: 2 });
    await group.untilFormat(release.format);
  });

  it('meters in the delayed format, and names the delay for what needs the next', async () => {
    const client = clients.new;
    await client.add('events', 1n, event('during the delay'));
    await client.add('metered', 5n);
    stream = await client.reserve(metered, { ttlMs: DAY_MS });
    stream.spend(70n);
    const listed = await Array.fromAsync(client.list({ prefix: 'metered', withSpent: true }));
    expect(listed).toMatchObject([{ value: 15n, spent: 5n }]);
    const message = expect.stringContaining('an administrator has delayed it');
    const delayed = { code: 'upgradePending', message };
    await expect(client.draw([{ key: 'drawn' }], 1n)).rejects.toMatchObject(delayed);
    await group.cluster.until(
      'the client says that usage is not recorded',
      () => warnings.length > 0,
    );
    expect(warnings).toEqual([message]);
  });

  it('serves after all members have gone back to the release', async () => {
    // One member gets a snapshot of this build, and the others start on their own data.
    await restart(0, 'old', { snapshotFrom: 2 });
    for (const member of [1, 2]) await restart(member, 'old');
    await expectServing({ leader: 1 });
  });

  it('recognizes the events of the delayed format', async () => {
    expect(await clients.old.add('events', 1n, event('during the delay'))).toMatchObject({
      duplicate: true,
    });
  });

  it('is upgraded again, and moves to the newest format once no member delays it', async () => {
    await restart(0, 'new');
    env.ATOMIC_KEEP_FORMAT = '';
    for (const member of [1, 2]) await restart(member, 'new');
    await group.transferLeadership(1);
    await loadContinues();
    await group.untilFormat(release.format);
    await restart(0, 'new');
    await group.untilFormat(NEWEST_FORMAT);
  });

  it('serves in the newest format, also when a member delays it again', async () => {
    env.ATOMIC_KEEP_FORMAT = String(release.format);
    await restart(2, 'new');
    await expectServing({ leader: 2 });
    await group.untilFormat(NEWEST_FORMAT);
  });

  it('counts no earlier event again, and bills a reservation of the earlier format', async () => {
    for (const id of ['before the upgrade', 'during the delay'])
      expect(await clients.new.add('events', 1n, event(id))).toMatchObject({ duplicate: true });
    const later = await clients.old.reserve(metered, { ttlMs: DAY_MS });
    using caller = callerOf(group, 0);
    const usages = [stream.id, later.id, 'none'].map((id) => ({ reservationId: id, totals: [4n] }));
    const { reportUsage } = api.AtomicServiceService;
    const { RESULT_NOT_RECORDED, RESULT_RECORDED, RESULT_GONE } = api.ReportUsageResponse_Result;
    expect(await caller.call(reportUsage, { usages }, { user: LOAD_USER })).toEqual({
      results: [RESULT_NOT_RECORDED, RESULT_RECORDED, RESULT_GONE],
    });
    await Promise.all([stream.extend(1), later.extend(1)]);
    await group.cluster.until('they expire', async () => (await clients.old.get('metered')) === 9n);
    await stream.release();
    expect([await clients.old.get('metered'), await clients.old.get('events')]).toEqual([79n, 2n]);
  });

  it('keeps the used tokens of a bucket that was made before, also at another rate', async () => {
    const result = await clients.new.throttle('bucket', { ...RATE, count: 1_000, cost: -1 });
    expect(result).toMatchObject({ applied: true, remaining: BigInt(1_001 - open.length) });
  });

  it('settles and expires the reservations that were made before', async () => {
    for (const id of open) {
      expect(await clients.new.settle(`settled ${id}`, 1n)).toBe(true);
      expect(await clients.old.settle(`settled ${id}`, 1n)).toBe(true);
      expect(await clients.old.extend(`released ${id}`, 1)).toBe(true);
    }
    await group.cluster.until('the reservations expire', async () => {
      return (await clients.old.get('released')) === 0n;
    });
    expect(await clients.old.get('settled')).toBe(BigInt(open.length));
    expect(await clients.new.get('kept')).toBe(15n);
  });

  it('has sent no member a frame that it cannot decode, such as one without an envelope', () => {
    for (const { log } of group.cluster.servers)
      expect(readFileSync(log, 'utf8')).not.toContain('dropped a malformed part of a frame');
  });

  it('has lost no write and applied none twice', async () => {
    // This member replays entries from before and after the upgrade.
    await restart(1, 'new');
    await Promise.all(writers().map((writer) => writer.stop()));
    for (const writer of writers()) {
      writer.check();
      expect(await clients.new.get(writer.key)).toBe(writer.acknowledged);
    }
    await expectEqualStates(group, MEMBERS);
  });

  it('has a case for each Redis command, and knows which ones the release lacks', async () => {
    expect(group.versionOf(0)).toBe('new');
    using client = await logIn(group.cluster.server(0), LOAD_USER);
    const list = elementsOf(await client.call('COMMAND', 'LIST'));
    const names = list.map((element) => element.split('\r\n')[1] ?? '');
    expect(names.filter((name) => !hasRedisCase(name) && !EXAMPLES_SINCE.has(name))).toEqual([]);
    // An example may be a new option of an old command, which has a case of its own.
    const sinceOf = (name: string) =>
      hasRedisCase(name) ? ADDED_COMMANDS[name]?.since : EXAMPLES_SINCE.get(name);
    const released = names.filter((name) => has.old(sinceOf(name) ?? release.version));
    expect(released.sort()).toEqual(linesOf(fixturesOf(release.version).redisCommands));
  });

  /** Runs all cases at each member, and compares the members' states. */
  async function expectServing({ leader }: { readonly leader: number }): Promise<void> {
    await group.transferLeadership(leader);
    await loadContinues();
    using callers = new DisposableStack();
    const { servers } = group.cluster;
    const atLeader = callers.use(callerOf(group, leader));
    const targets = MEMBERS.map((member): Target => ({
      member: callers.use(callerOf(group, member)),
      leader: atLeader.server,
      others: servers.filter(({ number }) => number !== member),
      ...usersAt(member),
      memberHas: has[group.versionOf(member)],
      leaderHas: has[group.versionOf(leader)],
      groupHas: (since) => MEMBERS.every((each) => has[group.versionOf(each)](since)),
    }));
    const results = await Promise.allSettled(
      targets.map(async (target) => {
        const { keyspace } = target;
        await atLeader.call(api.MaintenanceServiceService.deleteKeyspace, {
          group: GROUP,
          keyspace,
        });
        await runRedisCases(target);
        await runGrpcCases(target);
        await runBucketCases(target);
        await runExampleCases(target);
        const isUpgraded = target.memberHas('0.9.0') && target.leaderHas('0.9.0');
        for (const version of VERSIONS) {
          const isServed = version === 'old' || isUpgraded;
          await runClientCases(target, builds[version].client, version, isServed);
        }
      }),
    );
    for (const [member, result] of results.entries()) {
      if (result.status === 'fulfilled') continue;
      const place = `member ${member} (${group.versionOf(member)})`;
      throw new Error(`a case has failed at ${place}`, { cause: result.reason });
    }
    for (const target of targets) {
      await runTextCases(target);
      await runCorrectionCases(target);
      await runHashCases(target, builds.old.client);
      await runLockCases(target, builds.old.client);
      await runKindCases(target, builds.old.client);
      await sequenceCases.run(target, atLeader);
      await runSnapshotCases(target);
    }

    const id = String(open.length);
    for (const key of ['settled', 'released'])
      await reserve(key, { id: `${key} ${id}`, ttlMs: DAY_MS });
    open.push(id);
    expect(await clients.old.throttle('bucket', RATE)).toMatchObject({
      remaining: BigInt(RATE.count - open.length),
    });
    await group.selfCheckAgrees(leader);
    await Promise.all(writers().map((writer) => writer.stop()));
    await expectEqualStates(group, MEMBERS);
    await loadContinues();
  }

  async function reserve(key: string, options: Parameters<AtomicClient['reserve']>[1]) {
    const { applied } = await clients.old.reserve([{ key, amount: 3n, max: 1_000n }], options);
    expect(applied).toBe(true);
  }

  /** With `snapshotFrom`, the member can only catch up by a snapshot from that leader. */
  async function restart(
    member: number,
    version: Version,
    { snapshotFrom }: { readonly snapshotFrom?: number } = {},
  ): Promise<void> {
    await Promise.all((plainWriters[member] ?? []).map((writer) => writer.stop()));
    if (snapshotFrom === undefined) await group.stop(member);
    else await group.stopAndCompact(member, { leader: snapshotFrom });
    await group.start(member, version);
    if (snapshotFrom !== undefined) {
      // The snapshot has values of every kind, which the next cases will delete.
      await Promise.all(writers().map((writer) => writer.stop()));
      await expectEqualStates(group, MEMBERS);
    }
    await loadContinues();
  }

  /** Starts the writers, and waits until each has completed a round. @throws a writer's failure. */
  async function loadContinues(): Promise<void> {
    const before = writers().map((writer) => ({ writer, rounds: writer.rounds }));
    for (const writer of writers()) writer.start();
    await group.cluster.until('every writer makes progress', () => {
      for (const writer of writers()) writer.check();
      return before.every(({ writer, rounds }) => writer.rounds > rounds + 1);
    });
  }
});

describe.each([
  { leads: 'old', follows: 'new' },
  { leads: 'new', follows: 'old' },
] as const)('the $leads leader of the $follows follower', ({ leads, follows }) => {
  const resources = new AsyncDisposableStack();
  let group: UpgradingGroup;
  let pair: admin.Pair;
  let count = 0n;

  beforeAll(async () => {
    group = resources.use(new UpgradingGroup({ ...common, size: 0 }));
    const { cluster } = group;
    // The founder is old, so that the group keeps its format while the follower is no member.
    const [founder, leader, follower] = [addServer('old'), addServer(leads), addServer(follows)];
    pair = { cluster, leader, follower };
    await admin.bootstrap(cluster, founder);
    const founding = { cluster, leader: founder, follower: leader };
    await admin.addLearner(founding);
    await admin.promoteLearner(founding);
    await admin.transferLeadership(founding);
  });

  afterAll(() => resources.disposeAsync());

  it('changes the members', async () => {
    await admin.addLearner(pair);
    await expectCounting();
    await admin.changeMembers(pair);
    await expectCounting();
    await expectEqualStates(group, MEMBERS);
  });

  it('changes the leader by a transfer and by an election', async () => {
    await group.stop(0);
    await admin.transferLeadership(pair);
    await expectCounting();
    await admin.campaign(group.cluster, pair.leader);
    await expectCounting();
  });

  it('resets the voters', async () => {
    // With the founder, two of four voters are lost.
    const fourth = { ...pair, follower: addServer(follows) };
    await admin.addLearner(fourth);
    await admin.promoteLearner(fourth);
    await group.stop(3);
    await admin.resetByPlan(pair, 'undone');
    const raises = [{ keyspace: LOAD_USER, prefix: 'count', amount: 1_000n }];
    await admin.resetByPlan(pair, 'completed', raises);
    for (const { amount } of raises) count += amount;
    await expectCounting();
    await admin.resetPlainly(pair);
    await expectCounting();
    await expectEqualStates(group, [1, 2]);
  });

  it('removes the follower, which starts another group', async () => {
    const { cluster, leader, follower } = pair;
    await admin.campaign(cluster, leader);
    await admin.leave(pair);
    await admin.bootstrap(cluster, follower);
    await expectCounting([leader]);
  });

  function addServer(version: Version): MemberCaller {
    group.setVersion(group.cluster.servers.length, version);
    return resources.use(callerOf(group, group.cluster.addServer().number));
  }

  async function expectCounting(members = [pair.leader, pair.follower]): Promise<void> {
    const request = api.AddRequest.create({ name: 'count', delta: 1n });
    for (const member of members) {
      await group.cluster.serving(member.server);
      const { value } = await member.call(api.AtomicServiceService.add, request, {
        user: LOAD_USER,
      });
      expect(value).toBe(++count);
    }
  }
});

describe.each(VERSIONS)('the %s members', (version) => {
  it('have served each gRPC method that the release has', async () => {
    // Only members call these, to replicate and to send a snapshot.
    const internal = ['StreamFrames', 'ListSnapshotFiles', 'ReadSnapshotFile'].map(
      (name) => `/raft.v1.RaftService/${name}`,
    );
    const others = (await definedMethods()).filter((path) => !internal.includes(path));
    const missing = others.filter((path) => !served[version].has(path));
    const sinceOf = (path: string) => ADDED_METHODS[path] ?? EXAMPLES_SINCE.get(path);
    const newer = others.filter((path) => !has.old(sinceOf(path) ?? release.version));
    expect(missing).toEqual({ old: newer, new: [] }[version]);
  });
});
