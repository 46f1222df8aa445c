import { describe, expect, it } from '@jest/globals';
import { status } from '@grpc/grpc-js';
import { connect, type AtomicClient } from '../../../client/atomic-client.ts';
import { AtomicError } from '../../../client/errors/atomic-error.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import {
  FakeAtomicServer,
  FakeState,
  notProposed,
  type Reply,
} from '../../support/client/fake-atomic-server.ts';
import { HANG_MS, errorOf, fakeServers, script } from '../../support/client/fake-servers.ts';
import { operationsOf } from '../../support/counters/fake-state.ts';
import { OutcomeDetail_Outcome, type OperationBatch } from '../../../proto/gen/atomic/v1/atomic.ts';
import { until } from '../../../scripts/until.ts';

const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;

const { serve, clientOf, own } = fakeServers({ exactlyOnce: false });

const sizeOf = (batch: OperationBatch) => operationsOf(batch).length;

const cas = (client: AtomicClient, id: bigint, expectedValue: bigint, newValue: bigint) =>
  client.compareExchange(id, { expectedValue, newValue });

describe('calls', () => {
  it('reads, exchanges and compare-exchanges over the whole range of int64', async () => {
    const client = clientOf([await serve()]);
    expect(await client.get(INT64_MIN)).toBe(0n);
    expect(await client.exchange(INT64_MIN, INT64_MAX)).toBe(0n);
    expect(await cas(client, INT64_MIN, INT64_MAX, INT64_MIN)).toEqual({
      exchanged: true,
      oldValue: INT64_MAX,
    });
    expect(await cas(client, INT64_MIN, 5n, 6n)).toEqual({ exchanged: false, oldValue: INT64_MIN });
    expect(await client.exchange(-1n, 2n ** 53n + 1n)).toBe(0n);
    expect(await client.get(-1n)).toBe(2n ** 53n + 1n);
  });

  it('sends the calls of one turn in one message, with separate batches for reads and writes', async () => {
    const server = await serve();
    const client = clientOf([server]);
    await client.get(0n);
    const before = server.messages.length;
    const reads = Array.from({ length: 50 }, (_, at) => client.get(BigInt(at)));
    const lease = client.get(1n, { consistency: 'lease' });
    const writes = Array.from({ length: 70 }, (_, at) => client.exchange(BigInt(at), 1n));
    await Promise.all([...reads, lease, ...writes]);
    const messages = server.messages.slice(before);
    expect(messages).toHaveLength(1);
    expect(messages[0]?.batches.map(sizeOf).sort((a, b) => a - b)).toEqual([1, 50, 70]);
  });

  it('splits calls into batches of at most operationsPerBatchMax', async () => {
    const server = await serve();
    const client = clientOf([server], { operationsPerBatchMax: 4 });
    await Promise.all(Array.from({ length: 10 }, (_, at) => client.exchange(BigInt(at), 1n)));
    expect(server.batches.map(sizeOf)).toEqual([4, 4, 2]);
  });

  it.each([
    ['an id beyond int64', (client: AtomicClient) => client.get(2n ** 63n)],
    ['a value beyond int64', (client: AtomicClient) => client.exchange(1n, INT64_MIN - 1n)],
    ['an expected value beyond int64', (client: AtomicClient) => cas(client, 1n, 2n ** 64n, 0n)],
    ['a timeout of 0', (client: AtomicClient) => client.get(1n, { timeoutMs: 0 })],
  ])('rejects %s before sending anything', async (_, call) => {
    const server = await serve();
    const error = await errorOf(call(clientOf([server])));
    expect(error).toMatchObject({ code: 'invalidArgument', outcome: 'notProposed' });
    expect(server.messages).toHaveLength(0);
  });

  it.each([
    ['no server', { servers: '' }],
    ['a malformed server address', { servers: 'nonsense' }],
    ['a negative limit', { servers: '127.0.0.1:1', operationsInFlightMax: -1 }],
  ])('rejects options with %s', (_, options) => {
    expect(() => connect(options)).toThrow(AtomicError);
  });
});

describe('failures', () => {
  it.each([
    ['the server reports it', { type: 'applyThenUnknown' }, 'lostLeadership'],
    ['the stream breaks', { type: 'applyThenBreak' }, 'connectionLost'],
    ['the stream breaks before the write is applied', { type: 'break' }, 'connectionLost'],
  ] as const)('does not retry a write with an unknown outcome: %s', async (_, reply, code) => {
    const server = await serve({ script: script(reply) });
    const client = clientOf([server]);
    const error = await errorOf(client.exchange(1n, 5n));
    expect(error).toMatchObject({ code, outcome: 'unknown' });
    await client.get(1n);
    const writes = server.batches.filter((batch) => operationsOf(batch)[0]?.type !== 'get');
    expect(writes).toHaveLength(1);
  });

  it('retries a write if the server rejects the new stream', async () => {
    const server = await serve();
    server.streamsToReject = 2;
    expect(await clientOf([server]).exchange(1n, 5n)).toBe(0n);
    expect(server.streamsToReject).toBe(0);
    expect(server.batches).toHaveLength(1);
  });

  it.each([
    ['unknown', { type: 'applyThenUnknown' }],
    ['a broken stream', { type: 'break' }],
  ] as const)('retries a read after %s', async (_, reply) => {
    const server = await serve({ script: script(reply, reply) });
    expect(await clientOf([server]).get(1n)).toBe(0n);
    expect(server.batches).toHaveLength(3);
  });

  it('fails in-flight writes as unknown and retries reads when the stream breaks', async () => {
    const server = await serve({ script: () => ({ type: 'silence' }) });
    const client = clientOf([server]);
    const writes = [1n, 2n, 3n].map((id) => errorOf(client.exchange(id, 1n)));
    const read = client.get(4n);
    await until(() => server.batches.length === 2);
    server.script = () => ({ type: 'apply' });
    server.breakStreams();
    expect((await Promise.all(writes)).map(({ outcome }) => outcome)).toEqual(
      Array.from({ length: 3 }, () => 'unknown'),
    );
    expect(await read).toBe(0n);
  });

  it('retries a write that was not proposed', async () => {
    const busy = notProposed({ status: status.RESOURCE_EXHAUSTED, reason: 'EBUSY' });
    const starting = notProposed({ status: status.UNAVAILABLE });
    const server = await serve({ script: script(busy, starting, busy) });
    expect(await clientOf([server]).exchange(1n, 5n)).toBe(0n);
    expect(server.batches).toHaveLength(4);
  });

  it('retries in-flight writes when the stream ends with outcome notProposed', async () => {
    const server = await serve({ script: () => ({ type: 'silence' }) });
    const client = clientOf([server]);
    const write = client.exchange(1n, 5n);
    await until(() => server.batches.length === 1);
    server.script = () => ({ type: 'apply' });
    const outcome = OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED;
    server.endStreams({ outcome, status: status.UNAVAILABLE });
    expect(await write).toBe(0n);
  });

  it('fails without a retry after a permanent rejection', async () => {
    const denied = notProposed({ status: status.INVALID_ARGUMENT, message: 'no such thing' });
    const server = await serve({ script: script(denied) });
    const error = await errorOf(clientOf([server]).exchange(1n, 5n));
    expect(error).toMatchObject({
      code: 'rejected',
      outcome: 'notProposed',
      message: 'no such thing',
    });
    expect(server.batches).toHaveLength(1);
  });
});

/** A short deadline could otherwise pass before the client has reached the server. */
async function connectedTo(server: { readonly address: string }) {
  const client = clientOf([server]);
  await client.get(1n);
  return client;
}

describe('deadlines', () => {
  it('reports a timed-out write as unknown and a timed-out read as notProposed', async () => {
    const server = await serve();
    const client = await connectedTo(server);
    server.script = () => ({ type: 'silence' });
    const [write, read] = await Promise.all([
      errorOf(client.exchange(1n, 5n, { timeoutMs: 1_000 })),
      errorOf(client.get(1n, { timeoutMs: 1_000 })),
    ]);
    expect(write).toMatchObject({ code: 'timeout', outcome: 'unknown' });
    expect(read).toMatchObject({ code: 'timeout', outcome: 'notProposed' });
  });

  it('reports a write that was never sent as notProposed', async () => {
    const client = connect({ servers: `127.0.0.1:${leasePort()}`, timeoutMs: 100 });
    own(client);
    expect(await errorOf(client.exchange(1n, 5n))).toMatchObject({
      code: 'timeout',
      outcome: 'notProposed',
    });
  });

  it('includes the last failure in the timeout message', async () => {
    const starting = notProposed({ status: status.UNAVAILABLE, message: 'still starting' });
    const server = await serve();
    const client = await connectedTo(server);
    // Stop leading, so that no retry is in flight at the deadline and the outcome is known.
    server.script = () => {
      server.leader = () => undefined;
      return starting;
    };
    const error = await errorOf(client.exchange(1n, 5n, { timeoutMs: 1_000 }));
    expect(error).toMatchObject({ code: 'timeout', outcome: 'notProposed' });
    expect(error.message).toContain('still starting');
  });

  it('finds a server that starts after an earlier call timed out', async () => {
    const port = leasePort();
    const client = connect({ servers: `127.0.0.1:${port}`, timeoutMs: 100 });
    own(client);
    await errorOf(client.get(1n));
    own(await FakeAtomicServer.start({ port }));
    expect(await client.get(1n, { timeoutMs: HANG_MS })).toBe(0n);
  });
});

describe('cancelling', () => {
  it('cancels an in-flight write with an unknown outcome', async () => {
    const server = await serve({ script: () => ({ type: 'silence' }) });
    const client = clientOf([server]);
    const controller = new AbortController();
    const write = errorOf(client.exchange(1n, 5n, { signal: controller.signal }));
    await until(() => server.batches.length === 1);
    controller.abort();
    expect(await write).toMatchObject({ code: 'cancelled', outcome: 'unknown' });
  });

  it('sends nothing if the signal is already aborted', async () => {
    const server = await serve();
    const signal = AbortSignal.abort();
    const error = await errorOf(clientOf([server]).exchange(1n, 5n, { signal }));
    expect(error).toMatchObject({ code: 'cancelled', outcome: 'notProposed' });
    expect(server.messages).toHaveLength(0);
  });

  it('fails all calls when the client is closed', async () => {
    const server = await serve({ script: () => ({ type: 'silence' }) });
    const client = clientOf([server]);
    const write = errorOf(client.exchange(1n, 5n));
    await until(() => server.batches.length === 1);
    await client.close();
    expect(await write).toMatchObject({ code: 'closed', outcome: 'unknown' });
    expect(await errorOf(client.get(1n))).toMatchObject({ code: 'closed' });
  });
});

describe('flow control', () => {
  it('queues operations above the in-flight limit and sends them later', async () => {
    const server = await serve({ script: () => ({ type: 'silence' }) });
    const client = clientOf([server], { operationsInFlightMax: 10 });
    const calls = Array.from({ length: 25 }, (_, at) => client.get(BigInt(at)));
    await until(() => server.batches.length > 0);
    expect(server.batches.map(sizeOf)).toEqual([10]);
    server.script = () => ({ type: 'apply' });
    server.breakStreams();
    await Promise.all(calls);
    const sizes = server.batches.slice(1).map(sizeOf);
    expect(sizes.reduce((sum, size) => sum + size)).toBe(25);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(10);
  });

  it('rejects operations when the queue is full', async () => {
    const client = connect({
      servers: `127.0.0.1:${leasePort()}`,
      timeoutMs: 200,
      operationsWaitingMax: 2,
    });
    own(client);
    const calls = [1n, 2n, 3n].map((id) => errorOf(client.exchange(id, 1n)));
    expect((await Promise.all(calls)).map(({ code }) => code)).toEqual([
      'timeout',
      'timeout',
      'busy',
    ]);
  });
});

describe('leaders', () => {
  it('follows a redirect to a configured member', async () => {
    const state = new FakeState();
    const second = await serve({ state });
    const first = await serve({ state, script: () => notProposed({ leader: second.peerId }) });
    const client = clientOf([first, second]);
    second.leader = () => (first.batches.length > 0 ? second.peerId : undefined);
    expect(await client.exchange(1n, 5n)).toBe(0n);
    expect(client.leader).toBe(second.peerId);
    expect(second.batches).toHaveLength(1);
  });

  it('follows a redirect to a member that is known only from the member list', async () => {
    const state = new FakeState();
    const second = await serve({ state });
    const first = await serve({ state, script: () => notProposed({ leader: second.peerId }) });
    first.peers = () => [first.peerId, second.peerId];
    const client = clientOf([first]);
    expect(await client.exchange(1n, 5n)).toBe(0n);
    expect(client.leader).toBe(second.peerId);
  });

  it('does not follow a redirect to a non-member', async () => {
    const nonMember = await serve();
    let redirects = 0;
    const first = await serve({
      script: () => {
        redirects += 1;
        return redirects < 4 ? notProposed({ leader: nonMember.peerId }) : { type: 'apply' };
      },
    });
    expect(await clientOf([first]).exchange(1n, 5n)).toBe(0n);
    expect(nonMember.messages).toHaveLength(0);
    expect(first.batches).toHaveLength(4);
  });

  it('sends reads and new writes to the next leader after the leader dies', async () => {
    const state = new FakeState();
    const [first, second, third] = [
      await serve({ state }),
      await serve({ state }),
      await serve({ state }),
    ];
    let leader = first;
    for (const server of [first, second, third]) {
      server.leader = () => leader.peerId;
      server.script = () =>
        server === leader ? { type: 'apply' } : notProposed({ leader: leader.peerId });
    }
    const client = clientOf([first, second, third]);
    await client.exchange(1n, 5n);
    expect(client.leader).toBe(first.peerId);
    await first[Symbol.asyncDispose]();
    // The followers report the dead leader until they have elected a new one.
    const read = client.get(1n);
    await until(() => second.leaderQueries + third.leaderQueries > 6);
    leader = third;
    expect(await read).toBe(5n);
    expect(client.server).toBe(third.address);
    expect(await client.exchange(1n, 6n)).toBe(5n);
  });

  it('leaves an unresponsive leader when another member reports itself as leader', async () => {
    const state = new FakeState();
    const second = await serve({ state });
    const first = await serve({ state, script: () => ({ type: 'silence' }) });
    second.leader = () => undefined;
    const client = clientOf([first, second], { stallMs: 50 });
    const read = client.get(1n);
    const write = errorOf(client.exchange(1n, 5n));
    await until(() => first.batches.length === 2);
    first.leader = () => undefined;
    second.leader = () => second.peerId;
    expect(await read).toBe(0n);
    expect(await write).toMatchObject({ code: 'connectionLost', outcome: 'unknown' });
    expect(client.leader).toBe(second.peerId);
  });
});

describe('reads at any member', () => {
  const member = { consistency: 'member' } as const;

  it('sends the read to a follower with member consistency', async () => {
    const unreachable = `127.0.0.1:${leasePort()}:0:0`;
    const follower = await serve({ leader: () => unreachable });
    follower.state.values.set(1n, 5n);
    const client = clientOf([follower]);
    expect(await client.get(1n, member)).toBe(5n);
    expect(follower.messages).toMatchObject([{ batches: [{ consistency: 3 }] }]);
    expect(client.leader).toBeUndefined();
  });

  it('switches to another member when one is down or cannot serve reads', async () => {
    const state = new FakeState();
    const servers = [await serve({ state }), await serve({ state }), await serve({ state })];
    const client = clientOf(servers);
    await client.exchange(1n, 5n);
    const failed = notProposed({ status: status.UNAVAILABLE, message: 'no leader is known' });
    for (const server of servers.slice(1)) server.script = script(failed);
    for (let read = 0; read < 3; read++) expect(await client.get(1n, member)).toBe(5n);
    await servers[0]?.[Symbol.asyncDispose]();
    for (let read = 0; read < 3; read++) expect(await client.get(1n, member)).toBe(5n);
  });

  it('fails the reads when the client is closed', async () => {
    const client = clientOf([await serve({ script: () => ({ type: 'silence' }) })]);
    const read = errorOf(client.get(1n, member));
    await client.close();
    expect(await read).toMatchObject({ code: 'closed' });
    expect(await errorOf(client.get(1n, member))).toMatchObject({ code: 'closed' });
  });
});

describe('exactly-once', () => {
  it('retries a write with an unknown outcome under the same sequence number and applies it once', async () => {
    const server = await serve({
      script: script({ type: 'applyThenBreak' }, { type: 'applyThenUnknown' }),
    });
    const client = clientOf([server], { exactlyOnce: true });
    const results = await Promise.all([1n, 2n].map((id) => cas(client, id, 0n, 1n)));
    expect(results).toEqual(Array.from({ length: 2 }, () => ({ exchanged: true, oldValue: 0n })));
    const numbers = server.batches.map(({ firstWriteId }) => firstWriteId);
    expect(numbers).toEqual(
      Array.from({ length: 3 }, () => ({ sessionId: 1, sequence: 1, lowestPending: 1 })),
    );
    await client.exchange(3n, 1n);
    expect(server.batches.at(-1)?.firstWriteId).toEqual({
      sessionId: 1,
      sequence: 3,
      lowestPending: 3,
    });
  });

  it('keeps the session after a leader change', async () => {
    const state = new FakeState();
    const second = await serve({ state });
    let leader: FakeAtomicServer;
    const stepDown = (): Reply => {
      leader = second;
      return { type: 'applyThenBreak' };
    };
    const first = await serve({ state, script: stepDown });
    leader = first;
    first.leader = () => leader.peerId;
    second.leader = () => (leader === second ? second.peerId : undefined);
    const client = clientOf([first, second], { exactlyOnce: true });
    expect(await cas(client, 1n, 0n, 1n)).toEqual({ exchanged: true, oldValue: 0n });
    expect(second.batches[0]?.firstWriteId).toMatchObject({ sessionId: 1, sequence: 1 });
    expect(state.values.get(1n)).toBe(1n);
  });

  it('registers a new session when the first one has expired', async () => {
    const expired = notProposed({ reason: 'SESSION_EXPIRED' });
    const server = await serve({ script: script(expired) });
    const client = clientOf([server], { exactlyOnce: true });
    expect(await client.exchange(1n, 5n)).toBe(0n);
    expect(server.batches.map(({ firstWriteId }) => firstWriteId?.sessionId)).toEqual([1, 2]);
  });

  it('does not retry in a new session a write that may have been applied in the old one', async () => {
    const expired = notProposed({ reason: 'SESSION_EXPIRED' });
    const server = await serve({ script: script({ type: 'applyThenUnknown' }, expired) });
    const client = clientOf([server], { exactlyOnce: true });
    expect(await errorOf(client.exchange(1n, 5n))).toMatchObject({
      code: 'sessionExpired',
      outcome: 'unknown',
    });
    expect(server.batches).toHaveLength(2);
  });

  it('omits a write that timed out as notProposed when its batch is retried', async () => {
    const server = await serve();
    // Stop leading, so that no retry is in flight at the deadline and the outcome is known.
    server.script = () => {
      server.leader = () => undefined;
      server.script = script();
      return notProposed({ status: status.UNAVAILABLE });
    };
    const client = clientOf([server], { exactlyOnce: true });
    const abandoned = errorOf(client.exchange(1n, 5n, { timeoutMs: 3_000 }));
    const waiting = client.exchange(2n, 5n);
    expect(await abandoned).toMatchObject({ code: 'timeout', outcome: 'notProposed' });
    expect(server.batches.map(sizeOf)).toEqual([2]);
    server.leader = () => server.peerId;
    await waiting;
    expect([...server.state.values.keys()]).toEqual([2n]);
  });

  it('keeps a sequence number pending while its caller waits', async () => {
    const server = await serve({ script: script({ type: 'silence' }) });
    const client = clientOf([server], { exactlyOnce: true });
    const abandoned = errorOf(client.exchange(1n, 5n, { timeoutMs: 1_000 }));
    await until(() => server.batches.length === 1);
    await client.exchange(2n, 5n);
    expect(server.batches[1]?.firstWriteId).toMatchObject({ sequence: 2, lowestPending: 1 });
    expect(await abandoned).toMatchObject({ code: 'timeout', outcome: 'unknown' });
  });

  it('assigns at most 8,192 sequence numbers from the lowest pending one', async () => {
    const server = await serve({ script: script({ type: 'silence' }) });
    const client = clientOf([server], { exactlyOnce: true });
    const stuck = errorOf(client.exchange(0n, 1n, { timeoutMs: 1_000 }));
    await until(() => server.batches.length === 1);
    const others = Array.from({ length: 9_000 }, (_, at) => client.exchange(BigInt(at), 1n));
    await others[0];
    await until(() => server.batches.flatMap(operationsOf).length >= 8_192);
    await stuck;
    await Promise.all(others);
    for (const batch of server.batches) {
      const { sequence = 0, lowestPending = 0 } = batch.firstWriteId ?? {};
      expect(sequence + sizeOf(batch) - lowestPending).toBeLessThanOrEqual(8_192);
    }
  });
});
