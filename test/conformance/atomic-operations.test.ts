import { Client, credentials, status, type ServiceError } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { INT64_MAX, type Operation } from '../../common/counters/operation.ts';
import { DONE, MEMORY_FULL, NOT_APPLIED, resultAt } from '../../common/counters/results.ts';
import { encodeRows } from '../../common/counters/row-writer.ts';
import type { WriteCall } from '../../common/counters/service.ts';
import * as api from '../../proto/gen/atomic/v1/atomic.ts';
import { DEFAULT_SETTINGS } from '../../server/atomic/service/desired-settings.ts';
import { collectGarbage } from '../support/collect-garbage.ts';
import { AtomicGrpc, called, failureOf } from '../support/counters/atomic-grpc.ts';

const { OUTCOME_NOT_PROPOSED } = api.OutcomeDetail_Outcome;
const MINUTE = { seconds: 60n, nanos: 0 };

let rig: AtomicGrpc;

beforeEach(async () => {
  const settings = { ...DEFAULT_SETTINGS, memoryBudgetBytes: 200_000 };
  rig = await AtomicGrpc.start(undefined, { settings });
});

afterEach(() => rig[Symbol.asyncDispose]());

const add = (request: Partial<api.AddRequest>) =>
  called<api.AddResponse>((done) => rig.atomic.add(api.AddRequest.create(request), done));
const get = (request: Partial<api.GetRequest>) =>
  called((done) => rig.atomic.get(api.GetRequest.create(request), done));
const exchange = (request: Partial<api.ExchangeRequest>) =>
  called((done) => rig.atomic.exchange(api.ExchangeRequest.create(request), done));
const remove = (request: Partial<api.DeleteRequest>) =>
  called((done) => rig.atomic.delete(api.DeleteRequest.create(request), done));
const expire = (request: Partial<api.ExpireRequest>) =>
  called((done) => rig.atomic.expire(api.ExpireRequest.create(request), done));
const list = (request: Partial<api.ListRequest>) =>
  called<api.ListResponse>((done) => rig.atomic.list(api.ListRequest.create(request), done));
const transaction = (operations: api.Operation[], requestId = '') =>
  called((done) => rig.atomic.transaction({ operations, requestId }, done));
const adding = (request: Partial<api.AddRequest>): api.Operation => ({
  request: { $case: 'add', add: api.AddRequest.create(request) },
});
const rowsOf = (operations: readonly Operation[]) => ({ operations: encodeRows(operations).bytes });

/** Sends a request that a generated client cannot encode. */
async function rawAdd(bytes: readonly number[]): Promise<unknown> {
  const client = new Client(rig.address, credentials.createInsecure());
  const { path, responseDeserialize } = api.AtomicServiceService.add;
  const serialize = (): Buffer => Buffer.from(bytes);
  try {
    return await called((done) =>
      client.makeUnaryRequest(path, serialize, responseDeserialize, {}, done),
    );
  } finally {
    client.close();
  }
}

async function resultOf(batch: Partial<api.OperationBatch>): Promise<api.BatchResult> {
  // A deadline of 30 days overflows the timer of grpc-js.
  const stream = rig.atomic.session({ deadline: Date.now() + 30 * 86_400_000 });
  stream.end({ batches: [{ ...api.OperationBatch.create(), ...batch }] });
  const [{ results }] = (await once(stream, 'data')) as [api.SessionResponse];
  const [result] = results;
  if (result === undefined) throw new Error('the response has no result');
  return result;
}

describe('unary calls', () => {
  it('add 1 by default, within bounds, and set a TTL that is rounded up', async () => {
    const ttl = { seconds: 60n, nanos: 1 };
    expect(await add({ name: 'a', ttl })).toEqual({
      value: 1n,
      applied: true,
      exists: true,
      ttl: { seconds: 60n, nanos: 1_000_000 },
    });
    expect(await add({ name: 'a', delta: 0n })).toMatchObject({ value: 1n, applied: true });
    expect(await add({ name: 'b', max: 0n })).toEqual({ value: 0n, applied: false, exists: false });
  });

  it('treat a decimal name as the ID, and a leading BOM as part of the name', async () => {
    await add({ name: '7' });
    expect(await get({ id: 7n })).toEqual({ value: 1n, exists: true });
    for (const name of ['07', '\ufeff7'])
      expect(await get({ name })).toEqual({ value: 0n, exists: false });
  });

  it('exchange, expire and delete', async () => {
    const seed = { name: 'a', value: 5n, ifAbsent: true };
    expect(await exchange(seed)).toEqual({ oldValue: 0n, applied: true, existed: false });
    expect(await exchange(seed)).toEqual({ oldValue: 5n, applied: false, existed: true });
    expect(await expire({ name: 'a', ttl: MINUTE })).toEqual({
      value: 5n,
      exists: true,
      ttl: MINUTE,
    });
    expect(await expire({ name: 'a' })).toEqual({ value: 5n, exists: true });
    expect(await remove({ name: 'a', expectedValue: 4n })).toMatchObject({ applied: false });
    expect(await remove({ name: 'a' })).toEqual({ oldValue: 5n, applied: true, existed: true });
    expect(await expire({ name: 'a', ttl: MINUTE })).toEqual({ value: 0n, exists: false });
  });

  it('apply a request ID once and reject its reuse', async () => {
    for (let attempt = 0; attempt < 2; attempt++) {
      expect(await add({ name: 'a', requestId: 'r' })).toMatchObject({ value: 1n });
    }
    await expect(add({ name: 'b', requestId: 'r' })).rejects.toThrow(
      /INVALID_ARGUMENT: request_id/,
    );
  });

  it('report an overflow as OUT_OF_RANGE', async () => {
    await add({ name: 'a', delta: INT64_MAX });
    await expect(add({ name: 'a' })).rejects.toThrow(/OUT_OF_RANGE: delta: /);
    await expect(transaction([adding({ name: 'b' }), adding({ name: 'a' })])).rejects.toThrow(
      'OUT_OF_RANGE: operations[1].add.delta: ',
    );
    expect(await get({ name: 'b' })).toMatchObject({ exists: false });
  });

  it('identify the operation that cancels a transaction', async () => {
    expect(
      await transaction([adding({ name: 'a' }), adding({ name: 'b', max: 0n })]),
    ).toMatchObject({
      applied: false,
      failedIndex: 1,
      results: [
        { response: { add: { value: 0n, applied: false } } },
        { response: { $case: 'add' } },
      ],
    });
  });

  it('run the largest transaction and list its keys in pages', async () => {
    const names = Array.from({ length: 128 }, (_, at) => `k${at}`.padEnd(512, '.'));
    await add({ name: 'other' });
    expect(await transaction(names.map((name) => adding({ name })))).toMatchObject({
      applied: true,
    });
    const listed = new Set<string>();
    let pageToken = '';
    do {
      const page = await list({ prefix: 'k', pageSize: 10, pageToken });
      for (const { name } of page.counters) listed.add(name);
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
    expect(listed).toEqual(new Set(names));
  });

  it('close a session', async () => {
    const { sessionId } = await called<api.RegisterSessionResponse>((done) =>
      rig.atomic.registerSession({}, done),
    );
    await called((done) => rig.atomic.closeSession({ sessionId }, done));
    const writeId = { sessionId, sequence: 1, lowestPending: 1 };
    const { detail } = await failureOf(exchange({ id: 1n, value: 1n, writeId }));
    expect(detail?.reason).toBe('SESSION_EXPIRED');
  });
});

describe('bad input', () => {
  const name = 'a';
  const ttl = (seconds: bigint, nanos: number) => () => add({ name, ttl: { seconds, nanos } });
  const token = (pageToken: string) => () => list({ pageToken });
  const cases: readonly [string, string, () => Promise<unknown>][] = [
    ['name', 'no key', () => add({})],
    ['name', 'two keys', () => get({ id: 0n, name })],
    ['name', '513 bytes', () => add({ name: `${'é'.repeat(256)}a` })],
    ['name', '16,000 bytes', () => add({ name: 'a'.repeat(16_000) })],
    ['name', 'invalid UTF-8', () => rawAdd([18, 1, 0xff])],
    ['request_id', 'invalid UTF-8', () => rawAdd([8, 1, 58, 1, 0xff])],
    ['request_id', '65 bytes', () => add({ name, requestId: 'r'.repeat(65) })],
    ['min', 'above max', () => add({ name, min: 1n, max: 0n })],
    ['value', 'absent', () => exchange({ name })],
    ['ttl', 'zero', ttl(0n, 0)],
    ['ttl', 'negative', ttl(-1n, 0)],
    ['ttl', 'mixed signs', ttl(5n, -1)],
    ['ttl', 'too many nanos', ttl(0n, 1_000_000_000)],
    ['ttl', 'too long', ttl(INT64_MAX, 0)],
    ['page_token', 'a word', token('next')],
    ['page_token', 'an exponent', token('1e3')],
    ['page_token', 'too large', token('4294967296')],
    ['prefix', 'too long', () => list({ prefix: 'a'.repeat(513) })],
    ['operations', 'none', () => transaction([])],
    ['operations', '129', () => transaction(Array.from({ length: 129 }, () => adding({ name })))],
    ['operations[1]', 'empty', () => transaction([adding({ name }), {}])],
    [
      'operations[0].add.ttl',
      'zero',
      () => transaction([adding({ name, ttl: { seconds: 0n, nanos: 0 } })]),
    ],
    ['operations[0].add.request_id', 'set', () => transaction([adding({ name, requestId: 'r' })])],
  ];

  it.each(cases)('in %s (%s) is rejected with the field and a remedy', async (field, _, call) => {
    const proposed = rig.node.proposed.length;
    const { code, detail } = await failureOf(call());
    expect(code).toBe(status.INVALID_ARGUMENT);
    expect(detail?.outcome).toBe(OUTCOME_NOT_PROPOSED);
    expect(detail?.message.split(': ')[0]).toBe(field);
    expect(detail?.message).toContain('; ');
    expect(rig.node.proposed).toHaveLength(proposed);
  });

  it('that cannot be decoded is INTERNAL, as gRPC specifies', async () => {
    await expect(rawAdd([18, 5, 1])).rejects.toThrow('INTERNAL: cannot decode the request; ');
  });
});

describe('a batch of rows', () => {
  const ADD = { type: 'add', key: 'a', delta: 1n, max: 1n } as const;
  const MANY = rowsOf(Array.from({ length: 129 }, () => ADD));

  it('returns a status, a value and a TTL for each operation', async () => {
    const result = await resultOf(rowsOf([{ ...ADD, ttlMs: 60_000 }, ADD]));
    expect([resultAt(result, 0), resultAt(result, 1)]).toEqual([
      { status: DONE, value: 1n, exists: true, ttlMs: 60_000 },
      { status: NOT_APPLIED, value: 1n, exists: true, ttlMs: 60_000 },
    ]);
  });

  it.each([
    ['operations[0]: ', { operations: Uint8Array.of(99) }],
    ['operations: a transaction', { ...MANY, transaction: true }],
    ['request_id: ', { ...MANY, requestId: 'r' }],
  ])('is rejected with "%s"', async (message, batch) => {
    const { failure } = await resultOf(batch);
    expect(failure?.status).toBe(status.INVALID_ARGUMENT);
    expect(failure?.message).toContain(message);
  });
});

describe('a full memory budget', () => {
  beforeEach(async () => {
    const keys = Array.from({ length: 20_000 }, (_, id) => BigInt(id));
    const { statuses } = await resultOf(
      rowsOf(keys.map((key) => ({ type: 'add', key, delta: 1n }))),
    );
    expect(statuses.at(-1)).toBe(MEMORY_FULL);
  });

  it.each([
    ['atomic.v1', () => add({ id: -1n })],
    ["braft's service", () => called((done) => rig.braft.exchange({ id: -1n, value: 1n }, done))],
  ])('rejects a new key in %s and stops retry policies', async (_, call) => {
    const { code, details, metadata } = (await call().catch(
      (error: unknown) => error,
    )) as ServiceError;
    expect(code).toBe(status.RESOURCE_EXHAUSTED);
    expect(details).toContain('delete keys');
    expect(metadata.get('grpc-retry-pushback-ms')).toEqual(['-1']);
  });
});

it.each(['transaction', 'batch'] as const)(
  'a %s does not keep its decoded messages until the commit',
  async (method) => {
    const decode = jest.spyOn(api.Operation, 'decode');
    const held = Promise.withResolvers<[string, WriteCall]>();
    jest.spyOn(rig.core, 'write').mockImplementationOnce((...args) => held.resolve(args));
    const request = { operations: [adding({ name: 'a' })], requestId: '' };
    const response = called<unknown>((done) => rig.atomic[method](request, done));
    const write = await held.promise;
    const decoded = decode.mock.results.map(({ value }) => new WeakRef(value as api.Operation));
    decode.mockRestore();
    await setImmediate();
    collectGarbage();
    const kept = decoded.map((operation) => operation.deref());
    rig.core.write(...write);
    expect(await response).toMatchObject({ results: [{ response: { add: { value: 1n } } }] });
    expect(kept).toEqual([undefined]);
  },
);
