import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect, constants, type ClientHttp2Session, type ServerHttp2Stream } from 'node:http2';
import { PassThrough } from 'node:stream';
import {
  Client,
  compressionAlgorithms,
  credentials,
  type MethodDefinition,
  type sendUnaryData,
  type ServerDuplexStream,
} from '@grpc/grpc-js';
import { MonotonicMs } from '../../../../../../common/model/ids.ts';
import { TurnQueues } from '../../../../../../common/scheduling/turn-queue.ts';
import { GrpcPort } from '../../../../../../server/ports/grpc/listener/grpc-port.ts';
import { ServedCall } from '../../../../../../server/ports/grpc/listener/served-call.ts';
import { Account, CallerMemory } from '../../../../../../server/ports/resources/caller-memory.ts';
import { systemClock } from '../../../../../../server/raft/clock/clock.ts';
import { grpcFrame } from '../../../../../support/network/greedy-callers.ts';

/** Longer than a turn, on the port's clock. */
const REQUEST_MS = 25;
/** One before and one after the event loop has looked for input. */
const PER_ITERATION_MAX = 2;
const REQUESTS = Array.from({ length: 50 }, (_, at) => String(at));

const bytes = (text: string): Buffer => Buffer.from(text);
const methodOf = (name: string, isStream: boolean): MethodDefinition<string, string> => ({
  path: `/texts/${name}`,
  requestStream: isStream,
  responseStream: isStream,
  requestSerialize: bytes,
  requestDeserialize: String,
  responseSerialize: bytes,
  responseDeserialize: String,
});
const UNARY = methodOf('unary', false);
const STREAM = methodOf('stream', true);

let now = 0;
/** The time that passes between two readings of the port's clock. */
let stepMs = 0;
let inThisIteration = 0;
let mostInOneIteration = 0;
let number = 0;
const clock = { ...systemClock, now: () => MonotonicMs((now += stepMs)) };
const port = new GrpcPort({ clock });

function work(request: string): string {
  now += REQUEST_MS;
  mostInOneIteration = Math.max(mostInOneIteration, ++inThisIteration);
  setImmediate(() => (inThisIteration = 0));
  return request;
}

function unary({ request }: { request: string }, done: (error: null, text: string) => void): void {
  done(null, work(request));
}

beforeAll(async () => {
  const stream = (call: ServerDuplexStream<string, string>): void => {
    call.on('data', (request: string) => {
      call.write(work(request));
      // Messages then collect in the stream's buffer.
      if (request !== '0') return;
      call.pause();
      setTimeout(() => call.resume(), 20);
    });
    call.on('end', () => call.end());
  };
  port.addService({ stream: STREAM, unary: UNARY }, { stream, unary });
  number = await port.listen('127.0.0.1', 0);
});

afterAll(() => port.close(0));

describe.each(['identity', 'gzip'] as const)('costly requests in the encoding %s', (encoding) => {
  async function send(all: (client: Client) => Promise<unknown[]>): Promise<void> {
    mostInOneIteration = 0;
    const client = new Client(`127.0.0.1:${number}`, credentials.createInsecure(), {
      'grpc.default_compression_algorithm': compressionAlgorithms[encoding],
    });
    try {
      expect(await all(client)).toEqual(REQUESTS);
    } finally {
      client.close();
    }
    expect(mostInOneIteration).toBeLessThanOrEqual(PER_ITERATION_MAX);
  }

  it('take separate turns as concurrent calls', async () => {
    const call = (client: Client, request: string): Promise<unknown> =>
      new Promise((resolve) => {
        client.makeUnaryRequest(UNARY.path, bytes, String, request, (error, value) => {
          resolve(error ?? value);
        });
      });
    await send((client) => Promise.all(REQUESTS.map((request) => call(client, request))));
  });

  it('take separate turns in a stream, in order and before its end', async () => {
    await send((client) => {
      const stream = client.makeBidiStreamRequest(STREAM.path, bytes, String);
      for (const request of REQUESTS) stream.write(request);
      return stream.end().toArray();
    });
  });
});

it('encodes the responses of calls that complete at once in separate turns', async () => {
  const waiting: (() => void)[] = [];
  const later = ({ request }: { request: string }, done: sendUnaryData<string>): void => {
    waiting.push(() => done(null, request));
    if (waiting.length === REQUESTS.length) for (const complete of waiting) complete();
  };
  const costly = { ...UNARY, responseSerialize: (text: string) => bytes(work(text)) };
  const own = new GrpcPort({ clock });
  own.addService({ later: costly }, { later });
  const session = connect(`http://127.0.0.1:${await own.listen('127.0.0.1', 0)}`);
  try {
    mostInOneIteration = 0;
    await Promise.all(callsOn(session, REQUESTS.length, UNARY.path));
    expect(mostInOneIteration).toBeGreaterThan(0);
    expect(mostInOneIteration).toBeLessThanOrEqual(PER_ITERATION_MAX);
  } finally {
    session.destroy();
    await own.close(0);
  }
});

/** Resolves to the stream's error code, which is 0 if the server has responded. */
function rawCall(session: ClientHttp2Session, path: string): Promise<number> {
  return new Promise((resolve) => {
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
    const stream = session.request(headers).on('error', () => undefined);
    stream.on('close', () => {
      resolve(stream.rstCode);
    });
    stream.end(grpcFrame(bytes(''))).resume();
  });
}

const callsOn = (
  session: ClientHttp2Session,
  length: number,
  path = '/absent',
): Promise<number>[] => Array.from({ length }, () => rawCall(session, path));

it('rejects most of a burst of calls on many connections as safe to retry', async () => {
  const sessions = Array.from({ length: 10 }, () => connect(`http://127.0.0.1:${number}`));
  try {
    await Promise.all(sessions.flatMap((session) => callsOn(session, 1)));
    stepMs = 1_000;
    const alone = sessions.slice(0, 1).flatMap((session) => callsOn(session, 1_000));
    expect(new Set(await Promise.all(alone))).toEqual(new Set([0]));
    const burst = sessions.flatMap((session) => callsOn(session, 500));
    const codes = await Promise.all(burst);
    expect(new Set(codes)).toEqual(new Set([0, constants.NGHTTP2_REFUSED_STREAM]));
    expect(codes.filter((code) => code === 0).length).toBeLessThan(burst.length / 2);
    expect(sessions.some(({ closed }) => closed)).toBe(true);
  } finally {
    stepMs = 0;
    for (const session of sessions) session.destroy();
  }
});

it('rejects the rest of a smaller burst in that way once the memory is short', async () => {
  const small = new GrpcPort({ clock, memory: new CallerMemory(1 << 20) });
  small.addService({ unary: UNARY }, { unary });
  const session = connect(`http://127.0.0.1:${await small.listen('127.0.0.1', 0)}`);
  try {
    await rawCall(session, UNARY.path);
    stepMs = 1;
    const codes = await Promise.all(callsOn(session, 1_000, UNARY.path));
    expect(new Set(codes)).toEqual(new Set([0, constants.NGHTTP2_REFUSED_STREAM]));
  } finally {
    stepMs = 0;
    session.destroy();
    await small.close(0);
  }
});

it('counts the memory of a cancelled call for as long as it waits for a turn', async () => {
  const memory = new CallerMemory();
  const account = new Account(memory, { isAuthenticated: true, keyspace: 'shop' }, () => undefined);
  const turns = new TurnQueues({ ...systemClock, now: () => now });
  const deps = { turns, stallMaxMs: Infinity, onException: () => undefined };
  const stream = new PassThrough() as unknown as ServerHttp2Stream;
  const call = new ServedCall({ stream, headers: {}, rawHeaders: [] }, account, deps);
  call.hold(1_000_000);
  call.inTurn(0, () => work(''));
  const waited = new Promise<void>((resolve) => {
    call.inTurn(0, resolve);
  });
  call.closed();
  expect(memory.abandoned.total).toBeGreaterThanOrEqual(1_000_000);
  await waited;
  expect(memory.abandoned.total).toBe(0);
});
