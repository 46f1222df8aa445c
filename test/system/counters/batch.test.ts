// The Batch call on real servers. permissions.test.ts and mixed-versions.test.ts also cover it.
import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { INT64_MAX } from '../../../common/counters/words.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import {
  logIn,
  MemberCaller,
  PASSWORD,
  SECRET,
} from '../../support/mixed-versions/member-caller.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { writeUsersFile } from '../../support/processes/users.ts';

const COUNTERS = api.AtomicServiceService;
const SHOP = { user: 'shop' };
const SHOP_WRITES = /^atomic_calls_total\{(?=.*keyspace="shop")(?=.*outcome="write").*\} (\d+)$/m;
const ttl = { seconds: 3_600n, nanos: 0 };

const cluster: ClusterProcess = new ClusterProcess({
  size: 3,
  resp: true,
  // An election would move the leader between the steps of a test.
  electionTimeoutMs: 3_000,
  flagsOf: () => [
    `--users_file=${join(cluster.folder, 'users.json')}`,
    `--auth_secret_file=${join(cluster.folder, 'secret')}`,
    '--cluster_id=batch',
    '--sequences=[{"keyspace":"shop","prefix":"orders","step":100}]',
  ],
});

beforeAll(async () => {
  writeFileSync(join(cluster.folder, 'secret'), SECRET, { mode: 0o600 });
  await writeUsersFile(join(cluster.folder, 'users.json'), [
    { name: 'shop', password: PASSWORD },
    { name: 'small', password: PASSWORD, limits: { memoryBytes: 2 ** 20 } },
  ]);
  await cluster.start();
});
afterAll(() => cluster.stop());

async function memberAt(offsetFromLeader: number): Promise<MemberCaller> {
  const leader = await cluster.leader();
  return new MemberCaller(cluster.server((leader.number + offsetFromLeader) % 3));
}

function add(name: string, fields: Partial<api.AddRequest> = {}): api.Operation {
  return { request: { $case: 'add', add: api.AddRequest.create({ name, ...fields }) } };
}

function get(name: string): api.Operation {
  return { request: { $case: 'get', get: api.GetRequest.create({ name }) } };
}

/** Returns the value of each add and get, and the status and reason of each failure. */
function summaryOf({ results }: api.BatchResponse): unknown[] {
  return results.map(({ response }) => {
    if (response?.$case === 'get') return response.get.value;
    if (response?.$case === 'add') return response.add.applied ? response.add.value : 'not applied';
    if (response?.$case !== 'failure') return response;
    return `${status[response.failure.status]} ${response.failure.reason}`;
  });
}

describe.each([
  ['the leader', 0],
  ['a follower', 1],
])('a batch at %s', (key, offset) => {
  it('runs its operations in order, whichever of them fail', async () => {
    using member = await memberAt(offset);
    using redis = await logIn(member.server, 'shop');
    const [text, hash, lock] = [`${key}/text`, `${key}/hash`, `${key}/lock`];
    await redis.call('SET', text, 'words');
    await redis.call('HSET', hash, 'field', 'words');
    await member.call(COUNTERS.lock, api.LockRequest.create({ name: lock, token: key, ttl }), SHOP);
    const steps = [
      [add(key), 1n],
      [add(key, { max: 1n }), 'not applied'],
      [add(key, { delta: INT64_MAX }), 'OUT_OF_RANGE EINVAL'],
      [add(text), 'INVALID_ARGUMENT NOT_A_COUNTER'],
      [get(text), 'INVALID_ARGUMENT NOT_A_COUNTER'],
      [add(key), 2n],
      [add(hash), 'INVALID_ARGUMENT NOT_A_COUNTER'],
      [add(lock), 'INVALID_ARGUMENT USED_BY_LOCKS'],
      [add('orders'), 'RESOURCE_EXHAUSTED RANGE_EXHAUSTED'],
      [add('orders', { delta: -1n }), 'INVALID_ARGUMENT NOT_FOR_SEQUENCE'],
      [add(key), 3n],
      [get(key), 3n],
    ] as const;
    const operations = steps.map(([operation]) => operation);
    const response = await member.call(COUNTERS.batch, { operations, requestId: '' }, SHOP);
    expect(summaryOf(response)).toEqual(steps.map(([, expected]) => expected));
    expect(response.results[2]?.response).toMatchObject({
      failure: { message: expect.stringMatching(/^operations\[2\]\.add\.delta: /) },
    });

    const reads = { operations: [get(text), get(hash), get(key)], requestId: '' };
    expect(summaryOf(await member.call(COUNTERS.batch, reads, SHOP))).toEqual([
      'INVALID_ARGUMENT NOT_A_COUNTER',
      'INVALID_ARGUMENT NOT_A_COUNTER',
      3n,
    ]);
  });

  it('accepts 128 operations with the longest names, and counts each in the metrics', async () => {
    using member = await memberAt(offset);
    const counted = async (): Promise<number> => {
      const metrics = await (await cluster.probe(member.server, '/metrics'))?.text();
      return Number(SHOP_WRITES.exec(metrics ?? '')?.[1] ?? 0);
    };
    const operations = Array.from({ length: 128 }, (_, n) => add(`${key}/${n}`.padEnd(512)));
    const before = await counted();
    const request = { operations, requestId: randomUUID() };
    const response = await member.call(COUNTERS.batch, request, SHOP);
    expect(summaryOf(response)).toEqual(operations.map(() => 1n));
    expect((await counted()) - before).toBe(128);
  });
});

it.each([
  ['operations: is empty', []],
  ['a batch has at most 128 operations', Array.from({ length: 129 }, () => add('unchanged'))],
  ['operations[1]: is empty', [add('unchanged'), {}]],
  ['operations[1].add.name: is empty', [add('unchanged'), add('')]],
  ['set the request_id of the batch instead', [add('unchanged', { requestId: 'inner' })]],
])('runs nothing of a malformed batch: %s', async (text, operations) => {
  using member = await memberAt(1);
  await expect(
    member.call(COUNTERS.batch, { operations, requestId: '' }, SHOP),
  ).rejects.toMatchObject({
    code: status.INVALID_ARGUMENT,
    details: expect.stringContaining(text),
  });
  const read = api.GetRequest.create({ name: 'unchanged' });
  expect(await member.call(COUNTERS.get, read, SHOP)).toMatchObject({ exists: false });
});

it('fails only the new keys when the memory is full', async () => {
  using member = await memberAt(1);
  const run = async (operations: api.Operation[], requestId = '') =>
    summaryOf(await member.call(COUNTERS.batch, { operations, requestId }, { user: 'small' }));
  const FULL = 'RESOURCE_EXHAUSTED ENOSPC';
  const newKey = () => add(randomUUID().padEnd(512));
  await run([add('old')]);
  while ((await run(Array.from({ length: 128 }, newKey))).some((result) => result !== FULL));
  const operations = [newKey(), add('old'), newKey()];
  expect(await run(operations, 'full')).toEqual([FULL, 2n, FULL]);
  expect(await run(operations, 'full')).toEqual([FULL, 2n, FULL]);
});

it('returns the first results and failures for a request ID, also after a failover', async () => {
  using leader = await memberAt(0);
  using follower = await memberAt(1);
  const operations = [add('once'), add('once', { delta: INT64_MAX }), get('once')];
  const request = { operations, requestId: randomUUID() };
  const first = await leader.call(COUNTERS.batch, request, SHOP);
  expect(summaryOf(first)).toEqual([1n, 'OUT_OF_RANGE EINVAL', 1n]);
  await leader.call(COUNTERS.add, api.AddRequest.create({ name: 'once', delta: -9n }), SHOP);

  await cluster.kill(leader.server);
  await cluster.leader();
  expect(await follower.call(COUNTERS.batch, request, SHOP)).toEqual(first);
  const reused = { code: status.INVALID_ARGUMENT, details: expect.stringContaining('request_id') };
  const other = { ...request, operations: [add('once')] };
  await expect(follower.call(COUNTERS.batch, other, SHOP)).rejects.toMatchObject(reused);
  await expect(follower.call(COUNTERS.transaction, request, SHOP)).rejects.toMatchObject(reused);
  const read = { operations: [get('once')], requestId: '' };
  expect(summaryOf(await follower.call(COUNTERS.batch, read, SHOP))).toEqual([-8n]);
});
