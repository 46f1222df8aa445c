import { describe, expect, it } from '@jest/globals';
import { status } from '@grpc/grpc-js';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { MEMORY_FULL } from '../../../common/counters/results.ts';
import { REJECTIONS } from '../../../common/counters/status-table.ts';
import { INT64_MAX } from '../../../common/counters/operation.ts';
import { notProposed } from '../../support/client/fake-atomic-server.ts';
import { errorOf, fakeServers, script } from '../../support/client/fake-servers.ts';
import { operationsOf } from '../../support/counters/fake-state.ts';

const { serve, clientOf } = fakeServers();

/** Passes a value that the types forbid, as a JavaScript caller can. */
const untyped = (value: unknown) => value as never;

describe('operations', () => {
  it('adds within bounds and reports the state after the call', async () => {
    const client = clientOf([await serve()]);
    const state = { exists: true, ttlMs: undefined };
    expect(await client.add('views')).toEqual({ ...state, value: 1n, applied: true });
    expect(await client.add('views', 4, { max: 5 })).toMatchObject({ value: 5n, applied: true });
    expect(await client.add('views', 1n, { max: 5n })).toMatchObject({ value: 5n, applied: false });
    expect(await client.add('stock', -1, { min: 0 })).toMatchObject({ exists: false, value: 0n });
    expect(await client.add('window', 1, { ttlMs: 500 })).toMatchObject({ ttlMs: 500 });
  });

  it('creates, looks up, expires and deletes a key', async () => {
    const client = clientOf([await serve()]);
    expect(await client.lookup(7n)).toEqual({ value: 0n, exists: false, ttlMs: undefined });
    expect(await client.create('7', 3, { ttlMs: 900 })).toEqual({ created: true, value: 3n });
    expect(await client.create(7n, 9)).toEqual({ created: false, value: 3n });
    expect(await client.lookup('7')).toEqual({ value: 3n, exists: true, ttlMs: 900 });
    expect(await client.expire(7n, 50)).toEqual({ value: 3n, exists: true, ttlMs: 50 });
    expect(await client.expire(7n, undefined)).toMatchObject({ ttlMs: undefined });
    expect(await client.delete(7n, { expectedValue: 4 })).toMatchObject({ applied: false });
    expect(await client.delete(7n)).toEqual({ applied: true, existed: true, oldValue: 3n });
  });

  it('sets a value, and replaces or removes its TTL', async () => {
    const client = clientOf([await serve()]);
    await expect(client.set('a', 3, { ttlMs: 900 })).resolves.toBeUndefined();
    expect(await client.lookup('a')).toEqual({ value: 3n, exists: true, ttlMs: 900 });
    await client.set('a', 0n);
    expect(await client.lookup('a')).toEqual({ value: 0n, exists: true, ttlMs: undefined });
    await expect(client.set('a', 1.5)).rejects.toThrow(/^value: /);
    await expect(client.set('a', 1, { ttlMs: 0 })).rejects.toThrow(/^ttlMs: /);
    await expect(client.set('a', 1, untyped({ ifAbsent: true }))).rejects.toThrow(/^ifAbsent: /);
  });

  it('executes an operation that is given as an object', async () => {
    const client = clientOf([await serve()]);
    const exchange = { type: 'exchange', key: 'a', value: 2, ifAbsent: true } as const;
    expect(await client.execute(exchange)).toEqual({ applied: true, existed: false, oldValue: 0n });
    expect(await client.execute(exchange)).toEqual({ applied: false, existed: true, oldValue: 2n });
    expect(await client.execute({ type: 'get', key: 'a' })).toMatchObject({ value: 2n });
    const misplaced = client.execute({ type: 'add', key: 'a' }, untyped({ max: 1 }));
    await expect(misplaced).rejects.toThrow('max: unknown in options');
  });

  it('identifies the operation that cancels a transaction', async () => {
    const client = clientOf([await serve()]);
    const charge = () =>
      client.transaction([
        { type: 'add', key: 'user', max: 5 },
        { type: 'add', key: 'tenant', delta: 2, max: 3 },
      ]);
    expect(await charge()).toMatchObject({ applied: true, failedIndex: undefined });
    const { applied, failedIndex, results } = await charge();
    expect([applied, failedIndex, results[0].value, results[1].value]).toEqual([false, 1, 1n, 2n]);
  });

  it('lists all pages, including empty ones', async () => {
    const client = clientOf([await serve()]);
    await Promise.all(
      ['a1', 'b1', 'b2', 'b3', 'a2'].map((key) => client.add(key, 2, { ttlMs: 1_500 })),
    );
    const counters = [];
    for await (const counter of client.list({ prefix: 'a', pageSize: 2 })) counters.push(counter);
    expect(counters).toEqual(['a1', 'a2'].map((name) => ({ name, value: 2n, ttlMs: 1_500 })));
    expect(await errorOf(client.listPage({ pageToken: 'x' }))).toMatchObject({
      code: 'invalidArgument',
    });
  });

  it('keeps the order of writes that are not awaited', async () => {
    const client = clientOf([await serve()]);
    const calls = [
      client.exchange(1n, 10),
      client.add(1n),
      client.transaction([{ type: 'add', key: 1n }]),
      client.add(1n, 1, { requestId: 'a' }),
    ];
    expect(await client.exchange(1n, 0)).toBe(13n);
    await Promise.all(calls);
  });

  it('fails only the call that overflows or does not fit in memory', async () => {
    const server = await serve();
    const client = clientOf([server]);
    await client.create('full', INT64_MAX);
    server.state.keysMax = 1;
    const errors = [errorOf(client.add('full')), errorOf(client.add('new'))];
    expect(await client.add('full', -1)).toMatchObject({ applied: true });
    expect(await Promise.all(errors)).toMatchObject([
      { code: 'overflow', outcome: 'notProposed' },
      { code: 'memoryFull', outcome: 'notProposed' },
    ]);
    expect(server.batches).toHaveLength(2);
    const error = await errorOf(
      client.transaction([
        { type: 'get', key: 'full' },
        { type: 'add', key: 'new' },
      ]),
    );
    expect(error.message).toMatch(/^operations\[1\]: the new key "new" .* delete keys/);
  });

  it('limits the size of a message', async () => {
    const server = await serve();
    const client = clientOf([server]);
    await Promise.all(Array.from({ length: 2_000 }, () => client.add('k'.repeat(512))));
    for (const { batches } of server.messages) {
      const bytes = batches.reduce((sum, { operations }) => sum + operations.length, 0);
      expect(bytes).toBeLessThan(200_000);
    }
  });
});

describe('request IDs', () => {
  it('make a write safe to resend without a session', async () => {
    const server = await serve({ script: script({ type: 'applyThenBreak' }) });
    const client = clientOf([server], { exactlyOnce: false });
    expect(await client.add('a', 1, { requestId: 'one' })).toMatchObject({ value: 1n });
    expect(server.batches.map(({ requestId }) => requestId)).toEqual(['one', 'one']);
  });

  it.each([
    ['REQUEST_ID_REUSED', status.INVALID_ARGUMENT, 'requestIdReused'],
    ['ENOSPC', status.RESOURCE_EXHAUSTED, 'busy'],
  ])('fail only their own call with %s', async (reason, failed, code) => {
    const server = await serve({ script: script(notProposed({ status: failed, reason })) });
    const client = clientOf([server]);
    const error = errorOf(client.add('a', 1, { requestId: 'one' }));
    expect(await client.add('a')).toMatchObject({ value: 1n });
    expect(await error).toMatchObject({ code, outcome: 'notProposed' });
  });
});

describe('a call that fails for lack of space', () => {
  const full = { status: status.RESOURCE_EXHAUSTED, reason: 'ENOSPC' };

  it('is memoryFull by its cause, whatever the text is', async () => {
    const reply = notProposed({ ...full, cause: 'memoryFull', message: 'a reworded text' });
    const client = clientOf([await serve({ script: script(reply) })]);
    expect(await errorOf(client.add('a'))).toMatchObject({ code: 'memoryFull' });
  });

  it.each([undefined, 'ofALaterRelease'])('is retried if its cause is %s', async (cause) => {
    const message = REJECTIONS.get(MEMORY_FULL)?.message ?? '';
    const reply = notProposed({ ...full, cause, message });
    const client = clientOf([await serve({ script: script(reply) })]);
    expect(await client.add('a')).toMatchObject({ value: 1n });
  });
});

describe('invalid arguments', () => {
  it.each<[string, (client: AtomicClient) => Promise<unknown>]>([
    ['key: is empty', (client) => client.add('')],
    ['key: has 513 bytes', (client) => client.get('k'.repeat(513))],
    ['key: expected a string or a bigint', (client) => client.get(untyped(7))],
    ['delta: 0.5 is not a safe integer', (client) => client.add('a', 0.5)],
    ['delta: 9007199254740992 is not a safe', (client) => client.add('a', 2 ** 53)],
    ['use add(key, 1, options)', (client) => client.add('a', untyped({ max: 1 }))],
    ['min: 2 is greater than max', (client) => client.add('a', 1, { min: 2, max: 1 })],
    ['max: expected a bigint or an', (client) => client.add('a', 1, untyped({ max: null }))],
    ['limit: unknown in options; use max', (client) => client.add('a', 1, untyped({ limit: 1 }))],
    ['use requestId', (client) => client.add('a', 1, untyped({ request_id: 'x' }))],
    ['max: unknown in options', (client) => client.exchange('a', 1, untyped({ max: 1 }))],
    ['options: expected an object', (client) => client.add('a', 1, untyped(1_000))],
    ['ttlMs: 0 ms is not valid', (client) => client.expire('a', 0)],
    ['ttlMs: expected a number of', (client) => client.add('a', 1, untyped({ ttlMs: '1s' }))],
    ['ttl: unknown in options; use ttlMs', (client) => client.add('a', 1, untyped({ ttl: 60 }))],
    ['ifAbsent: expected a boolean', (client) => client.exchange('a', 1, untyped({ ifAbsent: 1 }))],
    ['requestId: is empty', (client) => client.delete('a', { requestId: '' })],
    ['requestId: has 66 bytes', (client) => client.delete('a', { requestId: 'é'.repeat(33) })],
    ['consistency: got stale', (client) => client.get('a', untyped({ consistency: 'stale' }))],
    ['signal: expected an AbortSignal', (client) => client.get('a', untyped({ signal: {} }))],
    ['operations: has 0 elements', (client) => client.transaction([])],
    ['operations[0].type: got undefined', (client) => client.transaction([untyped(null)])],
    [
      'operations[0].maximum: unknown',
      (client) => client.transaction([untyped({ type: 'add', key: 'a', maximum: 1 })]),
    ],
    ['ttlMs: is required in the options', (client) => client.reserve([], untyped({}))],
    [
      'limit: unknown in holds[0]; use max',
      (client) => client.reserve([untyped({ key: 'a', amount: 1, limit: 2 })], { ttlMs: 1_000 }),
    ],
    ['holds[0]: expected an object', (client) => client.reserve([untyped(null)], { ttlMs: 1_000 })],
    ['pageSize: expected a positive', (client) => client.listPage({ pageSize: 1_001 })],
  ])('rejects the call alone: %s', async (message, call) => {
    const server = await serve();
    const client = clientOf([server]);
    const [error] = await Promise.all([errorOf(call(client)), client.add('other')]);
    expect(error).toMatchObject({ code: 'invalidArgument', outcome: 'notProposed' });
    expect(error.message).toContain(message);
    expect(server.batches.flatMap(operationsOf)).toHaveLength(1);
  });

  it('rejects an unknown option of the client', () => {
    expect(() => connect(untyped({ servers: 'a:1', timeout: 5 }))).toThrow('use timeoutMs');
  });
});

describe('a group that is not upgraded', () => {
  it('fails a call with upgradePending', async () => {
    const server = await serve({ script: () => notProposed({ reason: 'UPGRADE_PENDING' }) });
    expect(await errorOf(clientOf([server]).add(1n))).toMatchObject({ code: 'upgradePending' });
  });
});

describe('the exactly-once session', () => {
  it('is used by default and released on close', async () => {
    const server = await serve({ script: script({ type: 'applyThenBreak' }) });
    const client = clientOf([server]);
    expect(await client.add('a')).toMatchObject({ value: 1n });
    expect(server.state.sessions.size).toBe(1);
    await client.close();
    expect(server.state.sessions.size).toBe(0);
  });
});
