// gRPC calls with the responses that every member of a mixed group must give. The
// methods that change the members are in administration.ts.
import { status } from '@grpc/grpc-js';
import { expect } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import { MonitoringServiceService } from '../../../proto/gen/atomic/v1/monitoring.ts';
import { WatchServiceService } from '../../../proto/gen/atomic/v1/watch.ts';
import { AtomicServiceService as BRAFT } from '../../../proto/gen/example/atomic.ts';
import { HealthService } from '../../../proto/gen/health/v1/health.ts';
import { CliServiceService as CLI } from '../../../proto/gen/raft/v1/cli.ts';
import type { UnaryMethod } from '../../../common/grpc/unary-call.ts';
import { PUBLIC_METHODS } from '../permissions/grpc-methods.ts';
import type { VersionNumber } from '../releases/releases.ts';
import { runDescribeCases } from './describe-cases.ts';
import { GROUP as group } from './member-caller.ts';
import { OTHER_USER, type Target } from './target.ts';

/** The version that added each method which the oldest peer release lacks, unless it is an operation. */
export const ADDED_METHODS: Readonly<Record<string, VersionNumber>> = {
  [api.AtomicServiceService.reportUsage.path]: '0.9.0',
  [api.AtomicServiceService.sessionCallStream.path]: '0.9.0',
};

const COUNTERS = api.AtomicServiceService;
const MAINTENANCE = api.MaintenanceServiceService;
const SERVING = 1;
const ttl = { seconds: 100_000n, nanos: 0 };
/** A ServerReflectionRequest with `list_services`. */
const LIST_SERVICES = Buffer.from([0x3a, 0]);

/** Begins a transfer that is never completed. */
const FIRST_PART = api.StageBackupRequest.create({
  group,
  planHash: 'abcdef01',
  manifest: JSON.stringify({
    format: 1,
    group,
    counters: 0,
    lastIncludedIndex: 1,
    lastIncludedTerm: 1,
    consistency: 'stale',
    restoreId: 'abcdef01',
    source: '',
    files: [{ name: 'counters.bin', size: 1, crc32c: '0'.repeat(8), sha256: '0'.repeat(64) }],
  }),
});

export async function runGrpcCases(target: Target): Promise<void> {
  const cases = [counters, reservations, transactions, sessions, users, braft, discovery, reports];
  for (const run of cases) await run(target);
  await runDescribeCases(target);
  await watch(target);
  await batch(target);
  await sessionCalls(target);
}

async function watch({ member, keyspace, reader }: Target): Promise<void> {
  const request = { group, prefix: '', anonymous: false, administrator: false };
  const first = await member.firstOf(WatchServiceService.watchCalls, request, { user: reader });
  expect(first).toMatchObject({ keyspace });
}

/** Returns a function that makes a call as the keyspace's writer, and checks the response. */
function checkerOf({ member, keyspace }: Target) {
  return async <Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
    response: Record<string, unknown>,
  ): Promise<void> => {
    const { path } = method;
    const actual = await member.call(method, request, { user: keyspace });
    expect({ path, response: actual }).toMatchObject({ path, response });
  };
}

async function counters(target: Target): Promise<void> {
  const check = checkerOf(target);
  const name = 'grpc';
  const once = api.AddRequest.create({ name, delta: 5n, requestId: randomUUID() });
  await check(COUNTERS.add, once, { value: 5n, applied: true });
  await check(COUNTERS.add, once, { value: 5n, applied: true });
  const bounded = api.AddRequest.create({ name, delta: 5n, max: 7n });
  await check(COUNTERS.add, bounded, { value: 5n, applied: false });
  await check(COUNTERS.add, { ...bounded, saturate: true }, { value: 7n, added: 2n });
  await check(COUNTERS.exchange, api.ExchangeRequest.create({ name, value: 8n }), { oldValue: 7n });
  const swap = api.CompareExchangeRequest.create({ name, expectedValue: 8n, newValue: 9n });
  await check(COUNTERS.compareExchange, swap, { exchanged: true, oldValue: 8n });
  await check(COUNTERS.compareExchange, swap, { exchanged: false, oldValue: 9n });
  await check(COUNTERS.get, api.GetRequest.create({ name }), { value: 9n, ttl: undefined });
  await check(COUNTERS.expire, api.ExpireRequest.create({ name, ttl }), { exists: true });
  // A follower forwards the read of a key that has a TTL.
  await check(COUNTERS.get, api.GetRequest.create({ name }), { value: 9n, ttl: expect.anything() });
  await check(COUNTERS.list, api.ListRequest.create({ prefix: name }), {
    counters: [{ name, value: 9n }],
  });
  await check(COUNTERS.delete, api.DeleteRequest.create({ name }), { oldValue: 9n, applied: true });
  const rate = api.ThrottleRequest.create({ name, count: 1n, period: ttl, burst: 3n, cost: 2n });
  await check(COUNTERS.throttle, rate, { applied: true, remaining: 1n });
  await check(COUNTERS.throttle, rate, { applied: false, remaining: 1n });
}

async function reservations(target: Target): Promise<void> {
  const check = checkerOf(target);
  const { member, keyspace } = target;
  const reservationId = 'grpc';
  const holds = [{ name: 'held', amount: 6n, max: 10n }];
  const reserve = api.ReserveRequest.create({ reservationId, ttl, holds });
  await check(COUNTERS.reserve, reserve, { applied: true, values: [6n] });
  await check(COUNTERS.reserve, { ...reserve, reservationId: 'second' }, { applied: false });
  await check(COUNTERS.extend, api.ExtendRequest.create({ reservationId, ttl }), { applied: true });
  const list = api.ListReservationsRequest.create({ prefix: reservationId });
  expect(await member.call(COUNTERS.listReservations, list, { keyspace })).toMatchObject({
    reservations: [{ reservationId, holds: [{ name: 'held', amount: 6n }] }],
  });
  const settle = api.SettleRequest.create({ reservationId, amounts: [4n] });
  await check(COUNTERS.settle, settle, { applied: true });
  await check(COUNTERS.get, api.GetRequest.create({ name: 'held' }), { value: 4n });
}

async function transactions(target: Target): Promise<void> {
  const check = checkerOf(target);
  const name = 'together';
  const add = { request: { $case: 'add', add: { name, delta: 2n, max: 3n } } } as const;
  const get = { request: { $case: 'get', get: { name } } } as const;
  const of = (...operations: (typeof add | typeof get)[]) =>
    api.TransactionRequest.create({ operations });
  const two = { response: { get: { value: 2n } } };
  await check(COUNTERS.transaction, of(add, add), { applied: false, failedIndex: 1 });
  await check(COUNTERS.transaction, of(add, get), { applied: true, results: [{}, two] });
  await check(COUNTERS.transaction, of(get), { applied: true, results: [two] });
}

/** Only the called member must know the method. */
async function batch(target: Target): Promise<void> {
  const check = checkerOf(target);
  const name = 'independent';
  const add = (delta: bigint) => ({ request: { $case: 'add', add: { name, delta } } }) as const;
  const get = { request: { $case: 'get', get: { name } } } as const;
  const operations = [add(2n), add(2n ** 63n - 1n), add(1n), get];
  const once = api.BatchRequest.create({ operations, requestId: randomUUID() });
  const three = { response: { get: { value: 3n } } };
  const results = [{}, { response: { failure: { status: status.OUT_OF_RANGE } } }, {}, three];
  await check(COUNTERS.batch, once, { results });
  await check(COUNTERS.batch, once, { results });
  await check(COUNTERS.batch, api.BatchRequest.create({ operations: [get] }), { results: [three] });
}

async function sessionCalls(target: Target): Promise<void> {
  const check = checkerOf(target);
  const { member, keyspace: user } = target;
  const { sessionId } = await member.call(COUNTERS.registerSession, {}, { user });
  const messageOf = (calls: api.DeepPartial<api.SessionCall>[]) =>
    api.SessionCallsRequest.create({ calls, sessionId, lowestPending: 1 });
  const reserve = {
    reservationId: 'shared',
    ttl,
    holds: [{ name: 'shared', amount: 2n, max: 2n }],
  };
  const taking = messageOf([
    { sequence: 1, request: { $case: 'reserve', reserve } },
    { sequence: 3, request: { $case: 'lock', lock: { name: 'shared-lock', token: 'mine', ttl } } },
  ]);
  const ending = messageOf([
    {
      sequence: 5,
      request: { $case: 'settle', settle: { reservationId: 'shared', amounts: [1n] } },
    },
    { sequence: 7, request: { $case: 'unlock', unlock: { token: 'mine' } } },
  ]);
  const taken = [{ reserve: { values: [2n] } }, { lock: { acquired: true } }];
  const ended = [{ settle: { applied: true } }, { unlock: { applied: true } }];
  for (let copies = 0; copies < 2; copies++) {
    await check(COUNTERS.sessionCalls, taking, {
      results: taken.map((response) => ({ response })),
    });
    if (target.memberHas('0.9.0')) {
      const results = taken.map((response) => ({ response }));
      await check(COUNTERS.sessionCallStream, { ...taking, position: '' }, { results });
    }
    await check(COUNTERS.sessionFollowUps, ending, {
      results: ended.map((response) => ({ response })),
    });
  }
  await check(COUNTERS.get, api.GetRequest.create({ name: 'shared' }), { value: 1n });
}

/** A write is repeated through another method, and applied once. */
async function sessions(target: Target): Promise<void> {
  const check = checkerOf(target);
  const { member, keyspace: user } = target;
  const { sessionId } = await member.call(COUNTERS.registerSession, {}, { user });
  const writeId = { sessionId, sequence: 1, lowestPending: 1 };
  const name = 'in-session';
  const exchange = api.ExchangeRequest.create({ name, value: 1n, writeId });
  await check(COUNTERS.exchange, exchange, { oldValue: 0n });
  const operations = encodeRows([{ type: 'exchange', key: name, value: 1n }]).bytes;
  const batch = { ...api.OperationBatch.create({ number: 1, firstWriteId: writeId }), operations };
  const { results } = await member.firstOf(COUNTERS.session, { batches: [batch] }, { user });
  expect(results).toMatchObject([{ failure: undefined }]);
  expect(results.map(({ values }) => Buffer.from(values).readBigInt64LE())).toEqual([0n]);
  await check(COUNTERS.closeSession, { sessionId }, {});
}

async function users({ member, keyspace, reader }: Target): Promise<void> {
  const add = api.AddRequest.create({ name: 'private', delta: 1n });
  const get = api.GetRequest.create({ name: 'private' });
  await member.call(COUNTERS.add, add, { keyspace });
  await expect(member.call(COUNTERS.add, add, { user: reader })).rejects.toMatchObject({
    code: status.PERMISSION_DENIED,
  });
  expect(await member.call(COUNTERS.get, get, { user: reader })).toMatchObject({ value: 1n });
  expect(await member.call(COUNTERS.get, get, { user: OTHER_USER })).toMatchObject({
    exists: false,
  });
}

async function braft(target: Target): Promise<void> {
  const check = checkerOf(target);
  const { member, leader } = target;
  const found = (oldValue: bigint) =>
    member.server === leader ? { success: true, oldValue } : { redirect: leader.peer };
  await check(BRAFT.exchange, { id: 7n, value: 1n }, found(0n));
  await check(BRAFT.compareExchange, { id: 7n, expectedValue: 1n, newValue: 2n }, found(1n));
  await check(BRAFT.get, { id: 7n }, found(2n));
}

async function discovery(target: Target): Promise<void> {
  const check = checkerOf(target);
  const { member, leader } = target;
  await check(CLI.getLeader, { groupId: group }, { leaderId: leader.peer });
  await check(HealthService.check, { service: '' }, { status: SERVING });
  await check(HealthService.list, {}, { statuses: { '': { status: SERVING } } });
  expect(await member.firstOf(HealthService.watch, { service: '' })).toEqual({ status: SERVING });
  for (const path of PUBLIC_METHODS.filter((one) => one.startsWith('/grpc.reflection.'))) {
    const method = { path, requestSerialize: () => LIST_SERVICES, responseDeserialize: String };
    expect(await member.firstOf(method, {})).toContain('atomic.v1.AtomicService');
  }
}

/** The target serves these calls, and relays them to each other member. */
async function reports({ member, leader, others, keyspace }: Target): Promise<void> {
  const groupId = group;
  for (const relayTo of [member.server, ...others]) {
    const call: typeof member.call = (method, request) => member.call(method, request, { relayTo });
    const linearizable = relayTo === leader;
    const peerId = relayTo.peer;
    expect(await call(CLI.getStatus, { groupId, linearizable })).toMatchObject({
      peerId,
      leaderId: leader.peer,
    });
    expect(await call(CLI.getReplica, { groupId, verify: false })).toMatchObject({ peerId });
    await call(CLI.setReadonly, { groupId, readonly: false });
    expect(await call(MAINTENANCE.getStateHash, { group, index: 1 })).toMatchObject({
      found: false,
    });
    expect((await call(MAINTENANCE.getDesiredSettings, { group })).requestWindowMs).not.toBe(0);
    expect((await call(MAINTENANCE.listKeyspaces, { group })).keyspaces).toContainEqual(
      expect.objectContaining({ name: keyspace, limitBytes: 2 ** 20 }),
    );
  }
  expect((await member.call(MAINTENANCE.getContinuity, { group })).leader).toBe(leader.peer);
  await member.call(MAINTENANCE.stageBackup, FIRST_PART);
  const { peers } = await member.call(CLI.listPeers, { groupId }, { relayTo: leader });
  expect(peers).toHaveLength(others.length + 1);
  const activity = { group, samplesMax: 1 };
  expect((await member.call(MonitoringServiceService.getActivity, activity)).counters).not.toBe(0);
}

/** Runs the calls that take a snapshot. A member takes only one at a time. */
export async function runSnapshotCases({ member, others }: Target): Promise<void> {
  await member.call(CLI.snapshot, { groupId: group });
  for (const relayTo of [member.server, ...others]) {
    const chunk = await member.firstOf(
      MAINTENANCE.backup,
      { group, allowStale: false },
      { relayTo },
    );
    expect(chunk).toMatchObject({ offset: 0, linearizable: true });
  }
}
