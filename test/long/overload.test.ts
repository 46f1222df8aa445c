import { expect } from '@jest/globals';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import {
  AtomicServiceService,
  ExtendRequest,
  LockRequest,
} from '../../proto/gen/atomic/v1/atomic.ts';
import { TestAuthority, writeTlsFolder } from '../../scripts/certificate-authority.ts';
import { CALLERS } from '../bench/comparison/contender.ts';
import { GoClient } from '../bench/systems/go-client.ts';
import { serviceConfig, type OpenOutcome, type OpenPlan } from '../bench/systems/open-load.ts';
import { buildPeers } from '../bench/systems/targets.ts';
import {
  addressOf,
  logIn,
  MemberCaller,
  PASSWORD,
  SECRET,
} from '../support/mixed-versions/member-caller.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { CpuQuota } from '../support/processes/cpu-quota.ts';
import { writeUsersFile } from '../support/processes/users.ts';
import { requires } from '../support/requires.ts';

const withQuota = requires('root', 'cpuCgroup', 'go');

const FLOODER = 'flooder';
const BYSTANDER = 'bystander';
const MEMBER_NAME = 'member.test';
const OVERLOAD_MS = 10_000;
/** Longer than any call takes while the group serves, so that only a rejection or a collapse fails one. */
const PATIENT_MS = 30_000;
const RECOVERY_MS = 3_000;
/** Far above the capacity, a member also refuses streams, which a client reports as unavailable. */
const EXPECTED_CODES = new Set(['OK', 'ResourceExhausted', 'Unavailable', 'DeadlineExceeded']);

type Setup = {
  readonly percent?: number;
  readonly operation?: OpenPlan['operation'];
  readonly hasTls?: boolean;
  readonly isAtFollowers?: boolean;
};

/** Returns the flags of the members, and the part of a plan that lets a caller connect to them. */
async function writeCredentials(folder: string, hasTls: boolean) {
  const [usersFile, secretFile] = [join(folder, 'users.json'), join(folder, 'secret')];
  const users = [FLOODER, BYSTANDER].map((name) => ({ name, password: PASSWORD }));
  await writeUsersFile(usersFile, users);
  writeFileSync(secretFile, SECRET, { mode: 0o600 });
  const flags = [`--users_file=${usersFile}`, `--auth_secret_file=${secretFile}`];
  if (!hasTls) return { flags, access: {} };
  const authority = await TestAuthority.create('overload');
  for (const name of [MEMBER_NAME, FLOODER]) {
    const parts = await authority.issue({ names: [name, '127.0.0.1'] });
    writeTlsFolder(join(folder, name), { ...parts, ca: authority.cert });
  }
  flags.push(`--tls_path=${join(folder, MEMBER_NAME)}`, `--tls_peer_names=${MEMBER_NAME}`);
  return { flags, access: { tlsPath: join(folder, FLOODER) } };
}

/** Starts three members, limits the leader's processor time, and measures the capacity. */
async function startGroup(running: AsyncDisposableStack, setup: Setup = {}) {
  const { percent = 15, operation = 'add', hasTls = false, isAtFollowers = false } = setup;
  const peers = await buildPeers(() => undefined);
  const folder = running.use(mkdtempDisposableSync(join(tmpdir(), 'overload-'))).path;
  const { flags, access } = await writeCredentials(folder, hasTls);
  // Otherwise the capacity would grow after it has been measured.
  const cluster = new ClusterProcess({ size: 3, resp: true, flags, optimizesEarly: true });
  running.defer(() => cluster.stop());
  await cluster.start();
  const leader = await cluster.leader();
  const followers = cluster.servers.filter((server) => server !== leader);
  const callerOf = (user: string, callsFollowers = isAtFollowers) => {
    const addresses = (callsFollowers ? followers : [leader]).map(addressOf).join(',');
    const client = running.use(new GoClient(peers, 'atomic-open'));
    const usual = { operation, connections: 16, deadlineMs: 1_000, durationMs: OVERLOAD_MS };
    const login = `${user}:${PASSWORD}`;
    return {
      offer: (plan: Partial<OpenPlan>) =>
        client.offer(addresses, { ...usual, ...access, login, ...plan }),
      tally: () => client.tally(addresses),
    };
  };
  const flooder = callerOf(FLOODER);
  // Few large calls saturate the leader, and more would already be an overload.
  const closedLoop = { inFlight: operation === 'batch' ? 8 : CALLERS, deadlineMs: PATIENT_MS };
  await flooder.offer({ ...closedLoop, durationMs: 3_000 });
  const terms = () => Promise.all(cluster.servers.map((one) => cluster.metric(one, 'raft_term')));
  const termsBefore = await terms();
  const quota = running.use(new CpuQuota(leader.child.pid ?? 0, { percent }));
  const capacity = (await flooder.offer({ ...closedLoop, durationMs: 2_000 })).successesPerSecond;
  return {
    leader,
    follower: cluster.server((leader.number + 1) % cluster.servers.length),
    callerOf,
    /** Offers a multiple of the capacity. */
    flood: (times: number, plan: Partial<OpenPlan> = {}) =>
      flooder.offer({ perSecond: Math.round(times * capacity), ...plan }),
    /** Checks the outcome of the last flood, and lifts the quota. */
    async expectShedding({ codes, successesBySecond }: OpenOutcome): Promise<void> {
      quota[Symbol.dispose]();
      const counted = await flooder.tally();
      // Even a server that collapses serves the first calls.
      const later = successesBySecond.slice(successesBySecond.length / 2);
      const findings = {
        hasRejected: 'ResourceExhausted' in codes,
        hasKeptServing: later.every((count) => count > 0),
        otherFailures: Object.keys(codes).filter((code) => !EXPECTED_CODES.has(code)),
        countedSuccesses: counted['OK'],
        countedRejections: (counted['ResourceExhausted'] ?? 0) + (counted['Unavailable'] ?? 0),
        terms: await terms(),
      };
      const seen = JSON.stringify({ capacity, codes, counted, successesBySecond });
      expect({ [seen]: findings }).toEqual({
        [seen]: {
          hasRejected: true,
          hasKeptServing: true,
          otherFailures: [],
          countedSuccesses: codes['OK'],
          countedRejections: 0,
          terms: termsBefore,
        },
      });
    },
  };
}

function expectOnlySuccesses({ codes, calls }: OpenOutcome): void {
  expect(codes).toEqual({ OK: calls });
}

withQuota('serves every call below the capacity, and rejects the excess above it', async () => {
  await using running = new AsyncDisposableStack();
  const group = await startGroup(running, { percent: 50 });
  expectOnlySuccesses(await group.flood(0.3, { durationMs: 3_000 }));
  await group.expectShedding(await group.flood(1.75));
  expect(readFileSync(group.leader.log, 'utf8')).toContain('problem Overloaded');
});

const VARIANTS: Readonly<Record<string, Setup>> = {
  'unary adds': {},
  batches: { operation: 'batch' },
  'adds over TLS': { hasTls: true },
  'adds with request IDs at the followers': { operation: 'add-with-id', isAtFollowers: true },
};

for (const [what, setup] of Object.entries(VARIANTS)) {
  withQuota(`keeps serving an overload of ${what}, and counts no rejected call`, async () => {
    await using running = new AsyncDisposableStack();
    const group = await startGroup(running, setup);
    // Calls that wait are forwarded or applied in larger batches, which raises the capacity.
    const isBatched = setup.operation !== undefined;
    await group.expectShedding(await group.flood(isBatched ? 4 : 1.75));
  });
}

withQuota(
  'renews a lock during a burst with retries, and serves Redis commands after it',
  async () => {
    await using running = new AsyncDisposableStack();
    const group = await startGroup(running, { operation: 'add-with-id' });
    const redis = running.use(await logIn(group.follower, FLOODER));
    const holder = running.use(new MemberCaller(group.leader));
    const [identity, token, ttl] = [{ user: FLOODER }, 'holder', { seconds: 5n, nanos: 0 }];
    const lock = LockRequest.fromPartial({ name: 'held', token, ttl });
    expect(await holder.call(AtomicServiceService.lock, lock, identity)).toMatchObject({
      acquired: true,
    });
    const renewal = ExtendRequest.fromPartial({ reservationId: token, ttl });
    const renewUntil = async (end: AbortSignal): Promise<Set<unknown>> => {
      const outcomes = new Set<unknown>();
      while (!end.aborted) {
        await pause(500);
        const call = holder.call(AtomicServiceService.extend, renewal, identity);
        outcomes.add(await call.then(({ applied }) => applied, String));
      }
      return outcomes;
    };
    const incrementAfterBurst = async (): Promise<string[]> => {
      await pause(OVERLOAD_MS + RECOVERY_MS);
      return [await redis.call('INCR', 'after'), await redis.call('INCR', 'after')];
    };
    const [burst, renewals, replies] = await Promise.all([
      group.flood(3, { serviceConfig: serviceConfig(), deadlineMs: PATIENT_MS }),
      renewUntil(AbortSignal.timeout(OVERLOAD_MS + RECOVERY_MS)),
      incrementAfterBurst(),
    ]);
    expect({ renewals, replies }).toEqual({
      renewals: new Set([true]),
      replies: [':1\r\n', ':2\r\n'],
    });
    await group.expectShedding(burst);
  },
);

withQuota('keeps its term and serves another keyspace at three times the capacity', async () => {
  await using running = new AsyncDisposableStack();
  const group = await startGroup(running);
  const modest = { perSecond: 10, connections: 1, deadlineMs: 3_000 };
  const [flood, atLeader, atFollower] = await Promise.all([
    group.flood(3),
    group.callerOf(BYSTANDER).offer(modest),
    group.callerOf(BYSTANDER, true).offer(modest),
  ]);
  expectOnlySuccesses(atLeader);
  expectOnlySuccesses(atFollower);
  await group.expectShedding(flood);
});

withQuota('rejects nothing in a burst of 200 ms', async () => {
  await using running = new AsyncDisposableStack();
  const group = await startGroup(running);
  expectOnlySuccesses(await group.flood(1.75, { durationMs: 200, deadlineMs: PATIENT_MS }));
});
