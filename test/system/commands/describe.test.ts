// `atomic describe` and `atomic usage`, run by a read-only user at a follower, and the shortages
// that `atomic status` reports.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MembershipClient } from '../../../client/admin/index.ts';
import { connect, type AtomicClient, type MemoryUsage } from '../../../client/index.ts';
import { AtomicServiceService as COUNTERS } from '../../../proto/gen/atomic/v1/atomic.ts';
import type { ClusterView } from '../../../server/ports/http/view.ts';
import {
  GROUP,
  lastReply,
  logIn,
  MemberCaller,
  PASSWORD,
  SECRET,
  TIMEOUT_MS,
  urlOf,
  type Identity,
} from '../../support/mixed-versions/member-caller.ts';
import { ClusterProcess, type ServerProcess } from '../../support/processes/cluster-process.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { RawClient } from '../../support/resp/raw-client.ts';

const DAY_MS = 86_400_000;
const LIMIT_BYTES = 2 ** 24;
const folder = mkdtempSync(join(tmpdir(), 'atomicraft-describe-'));
const cluster = new ClusterProcess({
  size: 2,
  resp: true,
  electionTimeoutMs: 3_000,
  flags: [
    `--auth_secret_file=${folder}/secret`,
    `--users_file=${folder}/users.json`,
    `--sequences=${JSON.stringify([{ keyspace: 'shop', prefix: 'order:', step: 1_000_000 }])}`,
  ],
});
let follower: ServerProcess;
let shop: AtomicClient;
let reader: AtomicClient;

const clientOf = (user: string) =>
  connect(urlOf(user, [follower]), { direct: false, timeoutMs: TIMEOUT_MS });
const atomic = (...args: readonly string[]) =>
  cluster.atomic(...args, `--url=${urlOf('reader', [follower])}`, `--timeout-ms=${TIMEOUT_MS}`);

beforeAll(async () => {
  writeFileSync(join(folder, 'secret'), SECRET);
  await writeUsersFile(
    join(folder, 'users.json'),
    [
      { name: 'shop', password: PASSWORD, limits: { memoryBytes: LIMIT_BYTES } },
      { name: 'reader', password: PASSWORD, keyspace: 'shop', access: 'ReadOnly' },
      { name: 'other', password: PASSWORD },
      { name: 'legacy', password: PASSWORD, keyspace: 'default' },
      { name: 'auditor', password: PASSWORD, keyspace: 'default', access: 'ReadOnly' },
      { name: 'small', password: PASSWORD, limits: { memoryBytes: 2 ** 20 } },
    ],
    true,
  );
  await cluster.start();
  follower = cluster.server(1 - (await cluster.leader()).number);
  shop = clientOf('shop');
  reader = clientOf('reader');
  await shop.throttle('rate:acme', { count: 100, periodMs: DAY_MS, cost: 60 });
  await shop.add('quota', 25, { requestId: 'first' });
  await shop.reserve([{ key: 'quota', amount: 40, max: 100 }], { id: 'job-1', ttlMs: DAY_MS });
  using redis = await logIn(follower, 'shop');
  await lastReply(redis, 'SET text \u001b[2J; HSET hash f v; SELECT 1; MSET cart:a 7 cart:b 8');
});

afterAll(async () => {
  await Promise.all([shop.close(), reader.close()]);
  await cluster.stop();
  rmSync(folder, { recursive: true });
});

describe('a mistake', () => {
  it.each(['describe quota', 'usage'])('in the keyspace of %s gets advice', async (line) => {
    const flags = [`--conf=${cluster.conf}`, `--auth-secret-file=${folder}/secret`];
    const { stderr } = await cluster.atomic(...line.split(' '), ...flags);
    expect(stderr).toContain('pass --keyspace');
  });

  it.each([
    ['status', "needs the administrator's credentials"],
    ['monitor rate:* --duration=0.1', 'not a pattern'],
  ])('of a user who runs %s is explained', async (line, text) => {
    expect((await atomic(...line.split(' '))).stderr).toContain(text);
  });

  it('of sending MONITOR names the command that replaces it', async () => {
    using redis = await logIn(follower, 'shop');
    expect(await lastReply(redis, 'MONITOR')).toMatch(/^-ERR unknown command .*`atomic monitor`/);
  });
});

describe('describe', () => {
  it.each([
    ['rate:acme', /Kind: +rate\nUsed tokens: +60 .*\nRefill: +100 per day\nFull in: +14h/],
    ['quota', /Value: +65 \(25 spent, 40 held\).*job-1 +holds 40/s],
    ['text', /Value: +"\\u001b\[2J"/],
  ])('explains %s', async (key, pattern) => {
    expect(await atomic('describe', key)).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(pattern),
    });
  });

  it('prints a hash as JSON', async () => {
    expect(JSON.parse((await atomic('describe', 'hash', '--json')).stdout)).toMatchObject({
      kind: 'hash',
      fields: [{ name: 'f', value: 'v' }],
    });
  });

  it('finds a key in another database, also in a unary call', async () => {
    expect(await atomic('describe', 'cart:a')).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('--database 1'),
    });
    using caller = new MemberCaller(follower);
    const call = (database: number) =>
      caller.call(COUNTERS.describe, { name: 'cart:a', database }, { user: 'reader' });
    expect(await call(1)).toMatchObject({ kind: 'counter', value: 7n });
    await expect(call(16)).rejects.toThrow('use 0 to 15');
  });

  it('does not show an expired key', async () => {
    await shop.add('brief', 1, { ttlMs: 1 });
    await cluster.until(
      'the key is absent',
      async () => (await reader.describe('brief')).kind === 'none',
    );
  });

  it("shows a sequence's remaining range", async () => {
    await using admin = new MembershipClient({
      group: GROUP,
      conf: cluster.conf,
      authSecret: () => SECRET,
      timeoutMs: TIMEOUT_MS,
    });
    for (const rule of await admin.listSequences())
      await admin.grantRange({ ...rule, from: 0n, to: 1_000n, isRecorded: false });
    await shop.add('order:eu', 3);
    expect(await reader.describe('order:eu')).toMatchObject({
      kind: 'sequence',
      value: 3n,
      sequence: { prefix: 'order:', state: 'open', remaining: 997n },
    });
  });

  it('shows the holder and the waiters of a lock, whose tokens only its writers can use', async () => {
    const lock = (token: string) => `ATOMIC.LOCK nightly ${token} ${DAY_MS} WAIT ${TIMEOUT_MS}`;
    const untilWaiters = (count: number) =>
      cluster.until(
        `${count} callers wait`,
        async () => (await reader.describe('nightly')).waiterCount === count,
      );
    using first = await logIn(follower, 'shop');
    using second = await logIn(follower, 'shop');
    await lastReply(first, lock('holder'));
    first.write(`${lock('z')}\r\n`);
    await untilWaiters(1);
    second.write(`${lock('a')} SHARED\r\n`);
    await untilWaiters(2);
    await using other = clientOf('other');
    await using anonymous = connect({ servers: follower.peer, timeoutMs: TIMEOUT_MS });
    for (const token of ['holder', 'z']) {
      await expect(reader.unlock(token)).rejects.toMatchObject({ code: 'permissionDenied' });
      await Promise.all([other.unlock(token), anonymous.unlock(token)]);
    }
    for (const caller of [other, anonymous]) {
      expect(await caller.describe('nightly')).toMatchObject({
        kind: 'none',
        holders: [],
        waiters: [],
      });
    }
    expect((await atomic('describe', 'nightly')).stdout).toMatch(
      /holder +exclusive, fence \d+.*Waiters: +2\s+1\. z +exclusive\s+2\. a +shared/s,
    );
  });

  it('shows anonymous callers no tokens on any path', async () => {
    await using user = clientOf('legacy');
    using redis = await logIn(follower, 'legacy');
    await lastReply(redis, `ATOMIC.LOCK open host-a ${DAY_MS}`);
    redis.write(`ATOMIC.LOCK open host-b ${DAY_MS} WAIT ${TIMEOUT_MS}\r\n`);
    await cluster.until('one waits', async () => (await user.describe('open')).waiterCount === 1);
    expect(await user.describe('open')).toMatchObject({
      holders: [{ id: 'host-a' }],
      waiters: [{ token: 'host-b' }],
    });
    const holders = 'ATOMIC.HOLDERS open';
    const hidden = 'anonymous callers may not list lock tokens';
    for (const server of cluster.servers) {
      const { peer, respPort } = server;
      await using anonymous = connect({ servers: peer, direct: false, timeoutMs: TIMEOUT_MS });
      expect(await anonymous.describe('open')).toMatchObject({
        holderCount: 1,
        holders: [],
        waiterCount: 1,
        waiters: [],
      });
      for (const query of [{}, { key: 'open' }, { prefix: 'host-' }]) {
        await expect(anonymous.reservations(query).next()).rejects.toMatchObject({
          code: 'permissionDenied',
          message: expect.stringContaining(hidden),
        });
      }
      using caller = new MemberCaller(server);
      const request = { name: 'open', prefix: '', pageSize: 0, pageToken: '' };
      const list = (identity: Identity) =>
        caller.call(COUNTERS.listReservations, request, identity);
      await expect(list('anonymous')).rejects.toThrow(hidden);
      for (const identity of [{ user: 'legacy' }, { user: 'auditor' }, { keyspace: 'default' }])
        expect(await list(identity)).toMatchObject({ reservations: [{ reservationId: 'host-a' }] });

      using anonymousClient = await RawClient.connect(respPort);
      expect(await lastReply(anonymousClient, holders)).toContain(`-NOPERM ${hidden}`);
      expect(await lastReply(anonymousClient, `MULTI; ${holders}; EXEC`)).toMatch(/^-EXECABORT/);
      const script = "EVAL return_redis.call('ATOMIC.HOLDERS','open') 0";
      expect(await lastReply(anonymousClient, script)).toMatch(/^-ERR .*not allowed/);
      expect(await lastReply(anonymousClient, 'ATOMIC.DESCRIBE open')).not.toContain('host-');
      expect(await lastReply(anonymousClient, `AUTH auditor ${PASSWORD}; ${holders}`)).toContain(
        'host-a',
      );
      expect(await lastReply(anonymousClient, `RESET; ${holders}`)).toMatch(/^-NOPERM/);
      expect(await (await cluster.http(server, '/status.json'))?.text()).not.toContain('host-');
    }
  });

  it('is not bypassed by watching the calls that have a token', async () => {
    await using user = clientOf('legacy');
    using redis = await logIn(follower, 'legacy');
    const watching = cluster.atomic('monitor', '--duration=2', `--conf=${follower.peer}`);
    const commands =
      'ATOMIC.LOCK seen host-c 9000; ATOMIC.EXTEND host-c 9000; ATOMIC.UNLOCK host-c';
    const ended = new AbortController();
    void watching.finally(() => {
      ended.abort();
    });
    while (!ended.signal.aborted) {
      await lastReply(redis, commands);
      await user.withLock('seen', { owner: 'host-d' }, () => Promise.resolve());
      await user.reserve([{ key: 'spent', amount: 1, max: 9 }], { id: 'host-e', ttlMs: DAY_MS });
      await user.settle('host-e', 0);
    }
    const { stdout } = await watching;
    expect(stdout).toContain('seen');
    expect(stdout).not.toContain('host-');
  });

  it('sums more reservations than one turn searches, and lists only some', async () => {
    await using other = clientOf('other');
    const key = 'k'.repeat(500);
    await Promise.all(
      Array.from({ length: 3_000 }, () =>
        other.reserve([{ key, amount: 2, max: 6_000 }], { ttlMs: DAY_MS }),
      ),
    );
    expect(await other.describe(key)).toMatchObject({
      held: 6_000n,
      holderCount: 3_000,
      holders: { length: 20 },
    });
  });
});

it.each([
  ['text', /^$/],
  ['hash', /^$/],
  ['cart:a', /^0\n$/],
])('get %s keeps its output and points to describe', async (key, pattern) => {
  expect(await atomic('get', key)).toMatchObject({
    stdout: expect.stringMatching(pattern),
    stderr: expect.stringContaining('atomic describe'),
  });
});

it('get of a rate fails and points to describe', async () => {
  expect(await atomic('get', 'rate:acme')).toMatchObject({
    code: 2,
    stdout: '',
    stderr: expect.stringMatching(/is a rate.*describe/),
  });
});

it('list has the kinds that describe reports', async () => {
  for await (const { name, kind } of reader.list())
    expect(kind).toBe((await reader.describe(name)).kind);
});

it('usage accounts for all databases and for the whole limit', async () => {
  await Promise.all(
    Array.from({ length: 2_500 }, (_, n) =>
      shop.add(`visit:${n}`, 1, n < 500 ? { ttlMs: DAY_MS } : {}),
    ),
  );
  await cluster.until('the expired key is removed', async () => {
    let bytes = 0;
    for await (const each of reader.list({ withUsage: true, pageSize: 1_000 }))
      bytes += each.bytes ?? 0;
    return bytes === (await reader.listPage({ withUsage: true })).usage?.keyBytes;
  });
  const { groups, keyspace } = JSON.parse((await atomic('usage', '--json')).stdout) as {
    groups: unknown[];
    keyspace: MemoryUsage;
  };
  expect(groups.slice(0, 2)).toMatchObject([
    { pattern: 'visit:*', database: 0, keys: 2_500, keysWithoutTtl: 2_000 },
    { pattern: 'cart:*', database: 1, keys: 2 },
  ]);
  const { keyBytes, reservationBytes, requestBytes, sessionBytes, freeBytes = 0 } = keyspace;
  expect(keyBytes + reservationBytes + requestBytes + sessionBytes + freeBytes).toBe(LIMIT_BYTES);
  expect((await atomic('usage', '--prefix=cart:', '--limit=1')).stdout).toMatch(
    / cart:[ab]\n1 .*all others.*Request IDs/s,
  );
});

it('status names a stopped sequence and a full keyspace, and the members stay ready', async () => {
  await shop.add('order:us', 1_000);
  using redis = await logIn(follower, 'small');
  let keys = 0;
  const newKey = () => `INCR ${String(keys++).padEnd(500, '.')}\r\n`;
  await cluster.until('the page reports both', async () => {
    redis.write(Array.from({ length: 200 }, newKey).join(''));
    await redis.replies(200);
    const response = await cluster.http(follower, '/status.json');
    const view = (await response?.json()) as ClusterView | undefined;
    return ['MemoryFull', 'SequenceStopped'].every(
      (kind) => view?.health.text.includes(kind) === true,
    );
  });
  const { code, stdout } = await cluster.atomic(
    'status',
    `--conf=${cluster.conf}`,
    `--auth-secret-file=${folder}/secret`,
    `--timeout-ms=${TIMEOUT_MS}`,
  );
  expect(code).toBe(0);
  expect(stdout).toMatch(/^Memory full: /m);
  expect(stdout).toMatch(/MemoryFull: .* keyspace small: the keyspace's memory limit is reached/);
  expect(stdout).toContain('SequenceStopped: adds fail in the sequence "shop/order:"');
  for (const server of cluster.servers)
    expect((await cluster.http(server, '/readyz'))?.status).toBe(200);
});
