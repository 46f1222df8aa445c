// The port's clock advances only by the work of the handlers, so these tests need no quiet machine.
import { once } from 'node:events';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import {
  Client,
  credentials,
  Metadata,
  status,
  type MethodDefinition,
  type sendUnaryData,
  type ServerDuplexStream,
  type ServiceError,
} from '@grpc/grpc-js';
import { exhausted } from '../../../../../../common/counters/failure.ts';
import { failureOfCall, grpcErrorOf } from '../../../../../../common/grpc/failure.ts';
import { MonotonicMs } from '../../../../../../common/model/ids.ts';
import { KEYSPACE_METADATA } from '../../../../../../common/model/keyspace.ts';
import { GrpcPort } from '../../../../../../server/ports/grpc/listener/grpc-port.ts';
import type { MessageWaits } from '../../../../../../server/ports/grpc/listener/message-turns.ts';
import { METHOD_RULES } from '../../../../../../server/ports/grpc/listener/method-rules.ts';
import { CallerMemory } from '../../../../../../server/ports/resources/caller-memory.ts';
import { systemClock } from '../../../../../../server/raft/clock/clock.ts';

/** Longer than a turn. */
const REQUEST_MS = 25;
const EXEMPT = ['extend', 'settle', 'unlock', 'sessionFollowUps', 'registerSession'];

const bytes = (text: string): Buffer => Buffer.from(text);
const methodOf = (name: string): MethodDefinition<string, string> => ({
  path: `/texts/${name}`,
  requestStream: name === 'session',
  responseStream: name === 'session',
  requestSerialize: bytes,
  requestDeserialize: String,
  responseSerialize: bytes,
  responseDeserialize: String,
});

let now: number;
/** The time that passes between two readings of the port's clock. */
let stepMs: number;
let handled: string[];
let isLeaderOverloaded: boolean;
/** The responses to the request `hold`, which the test sends. */
let held: (() => void)[];
let memory: CallerMemory;
let port: GrpcPort;
let client: Client;

function unary({ request }: { request: string }, done: sendUnaryData<string>): void {
  now += REQUEST_MS;
  handled.push(request);
  if (request === 'hold') held.push(() => done(null, request));
  else done(null, request);
}

function session(call: ServerDuplexStream<string, string> & { waits?: MessageWaits }): void {
  call.on('data', () => {
    now += REQUEST_MS;
    call.write(String(call.waits?.isOverloaded));
  });
  call.on('end', () => call.end());
}

beforeEach(async () => {
  [now, stepMs, handled, held, isLeaderOverloaded] = [0, 0, [], [], false];
  const clock = { ...systemClock, now: () => MonotonicMs((now += stepMs)) };
  memory = new CallerMemory();
  port = new GrpcPort({
    clock,
    memory,
    overloadStatus: (message) => grpcErrorOf(exhausted('EBUSY', message)),
    isLeaderOverloaded: () => isLeaderOverloaded,
  });
  const names = ['add', 'session', ...EXEMPT];
  port.addService(
    Object.fromEntries(names.map((name) => [name, methodOf(name)])),
    { ...Object.fromEntries(names.map((name) => [name, unary])), session },
    METHOD_RULES.counters(1_024),
  );
  const address = `127.0.0.1:${await port.listen('127.0.0.1', 0)}`;
  client = new Client(address, credentials.createInsecure());
  await call('add', 'connect');
});

afterEach(async () => {
  client.close();
  await port.close(0);
});

function call(
  method: string,
  request: string,
  keyspace = 'shop',
  caller = client,
): Promise<ServiceError | null> {
  const metadata = new Metadata();
  metadata.set(KEYSPACE_METADATA, keyspace);
  return new Promise((resolve) => {
    caller.makeUnaryRequest(`/texts/${method}`, bytes, String, request, metadata, resolve);
  });
}

const burst = (length: number, method = 'add', request = 'burst') =>
  Array.from({ length }, () => call(method, request));

/** Builds a long queue, and adds to it until a call is rejected. The accepted calls still wait. */
async function overload(): Promise<{ error: ServiceError; accepted: Promise<unknown> }> {
  const calls = burst(400);
  const rejected = Promise.withResolvers<ServiceError>();
  for (const earlier of calls.slice(0, 60)) {
    calls.push(earlier.then(() => call('add', 'late')));
    void calls.at(-1)?.then((error) => error && rejected.resolve(error));
  }
  return { error: await rejected.promise, accepted: Promise.all(calls) };
}

it('serves a burst that arrives at once, however long it takes', async () => {
  expect(new Set(await Promise.all(burst(100)))).toEqual(new Set([null]));
});

it('rejects new calls as not applied, and without a retry, until the queue has drained', async () => {
  const { error, accepted } = await overload();
  expect(error.code).toBe(status.RESOURCE_EXHAUSTED);
  expect(error.metadata.get('grpc-retry-pushback-ms')).toEqual(['-1']);
  expect(failureOfCall(error, false)).toMatchObject({ outcome: 'notProposed', reason: 'EBUSY' });
  expect(await call('add', 'rejected')).not.toBeNull();
  await accepted;
  expect(await call('add', 'after')).toBeNull();
  expect(handled).not.toContain('rejected');
});

it('serves another keyspace before the queue of the overloaded one', async () => {
  const { accepted } = await overload();
  expect(await call('add', 'other', 'billing')).toBeNull();
  await accepted;
  expect(handled.indexOf('other')).toBeLessThan(handled.lastIndexOf('burst'));
});

it.each(EXEMPT)('serves %s, after the earlier calls of its connection', async (method) => {
  const { accepted } = await overload();
  expect(await call(method, 'exempt')).toBeNull();
  await accepted;
  expect(handled.at(-1)).toBe('exempt');
});

it('serves a renewal before the backlog of another connection', async () => {
  const holder = new Client(client.getChannel().getTarget(), credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
  });
  await call('add', 'connect', 'shop', holder);
  // Starting a call must take time too.
  stepMs = 1;
  const calls = burst(100);
  await calls[0];
  await call('extend', 'renewal', 'shop', holder);
  holder.close();
  await Promise.all(calls);
  expect(handled.indexOf('renewal')).toBeLessThan(50);
});

it('starts an unlock after the large requests that precede it', async () => {
  await Promise.all([...burst(20, 'add', 'x'.repeat(2_000)), call('unlock', 'unlock')]);
  expect(handled.at(-1)).toBe('unlock');
});

it('sends a response before it starts the requests that wait', async () => {
  const response = call('add', 'hold').then(() => handled.length);
  const calls = burst(100);
  await calls[0];
  held[0]?.();
  expect(await response).toBeLessThan(50);
  await Promise.all(calls);
});

it("passes on the leader's overload, and exempts only a bounded number of calls", async () => {
  isLeaderOverloaded = true;
  expect((await call('add', 'rejected'))?.code).toBe(status.RESOURCE_EXHAUSTED);
  const calls = burst(513, 'extend', 'hold');
  expect((await Promise.race(calls))?.code).toBe(status.RESOURCE_EXHAUSTED);
  while (held.length < 512) await new Promise(setImmediate);
  for (const respond of held) respond();
  await Promise.all(calls);
  expect(await call('extend', 'exempt')).toBeNull();
});

it('does not count a rejection as a shortage of memory', async () => {
  isLeaderOverloaded = true;
  await call('add', 'rejected');
  expect([port.overloadRejections, memory.rejectedCalls]).toEqual([1, 0]);
});

it('tells the handler of a stream when its messages have been waiting for long', async () => {
  const stream = client.makeBidiStreamRequest('/texts/session', bytes, String);
  for (let count = 0; count < 200; count++) stream.write('');
  const flags = await stream.end().toArray();
  expect([flags[0], flags.at(-1)]).toEqual(['false', 'true']);
});

it('does not tell a stream whose messages wait only because the server is slow', async () => {
  const stream = client.makeBidiStreamRequest('/texts/session', bytes, String);
  stepMs = 60;
  const flags = new Set<unknown>();
  for (let count = 0; count < 20; count++) {
    stream.write('');
    const response: unknown[] = await once(stream, 'data');
    flags.add(response[0]);
  }
  await stream.end().toArray();
  expect(flags).toEqual(new Set(['false']));
});
