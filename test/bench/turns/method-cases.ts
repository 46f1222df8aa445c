// The gRPC methods that a user may call, with their most expensive requests. session-cases.ts has
// Session, and operation-cases.ts has the methods of single operations.
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { TRANSACTION_OPERATIONS_MAX } from '../../../common/counters/operation.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import * as braft from '../../../proto/gen/example/atomic.ts';
import { CliServiceService } from '../../../proto/gen/raft/v1/cli.ts';
import {
  MESSAGE_CALLS_MAX,
  MESSAGE_NUMBERS_MAX,
} from '../../../server/ports/grpc/counters/definition.ts';
import { DEFAULT_GRPC_PORT_LIMITS } from '../../../server/ports/grpc/listener/port-limits.ts';
import { grpcFrame } from '../../support/network/greedy-callers.ts';
import type { Case, Setup } from './case.ts';
import {
  FEW,
  FEW_RESERVATIONS,
  HELD_KEYS,
  idOf,
  KEY,
  LONG_KEYS,
  longKey,
  MANY_RESERVATIONS,
  PLENTY,
  ROOMY,
  times,
} from './data.ts';
import { sendCalls } from './grpc-sender.ts';
import { newRequestId } from './session-shapes.ts';

type Method<Request> = {
  readonly path: string;
  readonly requestSerialize: (request: Request) => Uint8Array;
};

type MethodOptions = Setup & {
  /** Distinguishes several rows of one method. */
  readonly title?: string;
  /** Matches the first call's status, which is `OK` as soon as it has a response. */
  readonly result?: RegExp;
  /** The number of requests in each call of a streaming method. */
  readonly messages?: number;
  /** Each has all the calls. The first one decides the verdict. Default: 1. */
  readonly connections?: number;
};

const CALLS = { single: 1, concurrent: DEFAULT_GRPC_PORT_LIMITS.concurrentStreamsMax };

/** Returns the cases of one row. The requests are compressed, so that many arrive in one read. */
export function method<Request>(
  { path, requestSerialize }: Method<Request>,
  request: (n: number) => NoInfer<Request>,
  { title, result = /^OK/, messages = 1, connections = 1, ...setup }: MethodOptions = {},
): Case[] {
  return Object.entries(CALLS).map(([shape, calls]) => ({
    ...setup,
    name: `grpc ${[path.slice(1), title].join(' ').trim()}: ${shape}`,
    covers: () => [path],
    expected: result,
    isSingle: calls === 1,
    build: () => {
      const bodies = times(calls, (n) => {
        const frame = grpcFrame(requestSerialize(request(n)), { gzip: true });
        return Buffer.concat(times(messages, () => frame));
      });
      return async (caller, signal) => {
        const send = () => sendCalls(caller, { path, bodies, describe: () => 'OK' }, signal);
        const [first = ''] = await Promise.all(times(connections, send));
        return first;
      };
    },
  }));
}

/** Returns the cases of a write without and with request IDs. */
export function write<Request extends { readonly requestId: string }>(
  definition: Method<Request>,
  request: (n: number) => NoInfer<Request>,
  options: MethodOptions = {},
): Case[] {
  const title = `${options.title ?? ''} with request IDs`.trim();
  const identified = (n: number): Request => ({ ...request(n), requestId: newRequestId() });
  return [
    ...method(definition, request, options),
    ...method(definition, identified, { ...options, title }),
  ];
}

/** A method whose requests are given as bytes. */
const raw = (path: string): Method<Uint8Array> => ({ path, requestSerialize: (bytes) => bytes });
const textField = (field: number, text: string): Uint8Array =>
  new BinaryWriter().tag(field, WireType.LengthDelimited).string(text).finish();
const filled = (bytes: number, ...field: number[]): Buffer =>
  Buffer.alloc(bytes, Buffer.from(field));

const COUNTERS = api.AtomicServiceService;
const BRAFT = braft.AtomicServiceService;
const ttl = { seconds: 3_600n, nanos: 0 };
export const BUCKET = { name: longKey(1), count: 999_983n, period: ttl, burst: 10n ** 9n };
const holds = HELD_KEYS.map((key) => ({ name: key, amount: 1n, max: PLENTY }));

const wait = { seconds: 0n, nanos: 200_000_000 };
const lock = (key: string, n: number): api.LockRequest =>
  api.LockRequest.create({ name: key, token: longKey(n), ttl, wait });

/** The requests of Transaction and Batch have the same fields. */
const longestList = (request: (n: number) => api.Operation['request']) => () =>
  api.TransactionRequest.create({
    operations: times(TRANSACTION_OPERATIONS_MAX, (n) => ({ request: request(n) })),
  });

const COUNTER_CASES = [
  write(
    COUNTERS.reserve,
    (n) => api.ReserveRequest.create({ reservationId: longKey(n), ttl, holds }),
    ROOMY,
  ),
  write(
    COUNTERS.settle,
    (n) => api.SettleRequest.create({ reservationId: idOf(n % FEW), amounts: [2n] }),
    FEW_RESERVATIONS,
  ),
  method(
    COUNTERS.reportUsage,
    (n) => ({
      usages: times(512, (at) => ({
        reservationId: idOf(at % FEW),
        totals: [BigInt(n + 2)],
      })),
    }),
    FEW_RESERVATIONS,
  ),
  write(COUNTERS.extend, () => api.ExtendRequest.create({ reservationId: idOf(0), ttl })),
  method(COUNTERS.lock, (n) => lock(longKey(n + 1), n), ROOMY),
  // The key has a TTL, so it counts as a lock that is taken.
  method(COUNTERS.lock, (n) => lock(KEY, n), { title: 'that waits' }),
  method(COUNTERS.unlock, (n) => ({ token: idOf(n % FEW) }), FEW_RESERVATIONS),
  ...[COUNTERS.transaction, COUNTERS.batch].flatMap((definition) => [
    write(
      definition,
      longestList(() => ({ $case: 'throttle', throttle: api.ThrottleRequest.create(BUCKET) })),
    ),
    method(
      definition,
      longestList((n) => ({ $case: 'get', get: api.GetRequest.create({ name: longKey(n) }) })),
      { ...LONG_KEYS, title: 'of reads' },
    ),
  ]),
  ...[COUNTERS.sessionCalls, COUNTERS.sessionCallStream].map((shared) =>
    method(
      shared,
      () => {
        const get = (n: number) => ({ request: { $case: 'get', get: { id: BigInt(n) } } }) as const;
        const batch = { operations: times(MESSAGE_NUMBERS_MAX / MESSAGE_CALLS_MAX, get) };
        const calls = times(
          MESSAGE_CALLS_MAX,
          () => ({ request: { $case: 'batch', batch } }) as const,
        );
        return api.SessionCallStreamRequest.create({ calls });
      },
      { title: 'of reads' },
    ),
  ),
  method(
    COUNTERS.sessionFollowUps,
    () => {
      const request = { $case: 'unlock', unlock: { token: longKey(1) } } as const;
      const calls = times(MESSAGE_CALLS_MAX, (n) => ({ sequence: 1 + 2 * n, request }));
      return { calls, sessionId: 1, lowestPending: 1 };
    },
    { title: 'of an unknown session', result: /FAILED_PRECONDITION/ },
  ),
  method(COUNTERS.list, () => api.ListRequest.create({ pageSize: 1_000 }), LONG_KEYS),
  method(
    COUNTERS.listReservations,
    () => api.ListReservationsRequest.create({ pageSize: 1_000 }),
    MANY_RESERVATIONS,
  ),
  method(
    COUNTERS.describe,
    () => ({ name: HELD_KEYS.at(-1) ?? '', database: 0 }),
    MANY_RESERVATIONS,
  ),
  method(COUNTERS.registerSession, () => ({})),
  method(COUNTERS.closeSession, (n) => ({ sessionId: n + 1 })),
  method(BRAFT.get, () => ({ id: 1n })),
  method(BRAFT.exchange, (n) => ({ id: BigInt(n), value: 1n })),
  method(BRAFT.compareExchange, (n) => ({ id: BigInt(n), expectedValue: 0n, newValue: 1n })),
];

const INVALID = /^INVALID_ARGUMENT/;

/** Requests of the largest size that consist of the smallest fields. */
const DECODING_CASES = [
  method(
    raw(COUNTERS.get.path),
    () => Buffer.concat([filled(16_000, 0x1a, 0), textField(3, 'k')]),
    {
      title: 'with repeated names',
    },
  ),
  method(raw(COUNTERS.reserve.path), () => filled(16_000, 0x22, 0), {
    title: 'with too many holds',
    result: INVALID,
  }),
  method(raw(COUNTERS.settle.path), () => filled(16_000, 0x10, 1), {
    title: 'with too many amounts',
    result: INVALID,
  }),
  ...[COUNTERS.transaction, COUNTERS.batch].map(({ path }) =>
    method(raw(path), () => filled(131_000, 0x12, 0), {
      title: 'with repeated request IDs',
      result: INVALID,
    }),
  ),
];

const PUBLIC_CASES = [
  method(CliServiceService.getLeader, () => ({ groupId: 'Atomic' })),
  method(CliServiceService.listPeers, () => ({ groupId: 'Atomic' }), { result: /^OK|Not leader/ }),
  ...['Check', 'List', 'Watch'].map((each) =>
    method(raw(`/grpc.health.v1.Health/${each}`), () => filled(16_000, 0x0a, 0)),
  ),
  // Field 4 asks for the file that defines a symbol.
  ...['v1', 'v1alpha'].map((version) =>
    method(
      raw(`/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`),
      () => textField(4, 'atomic.v1.AtomicService'),
      { messages: 100 },
    ),
  ),
];

export const METHOD_CASES: readonly Case[] = [COUNTER_CASES, DECODING_CASES, PUBLIC_CASES].flat(2);
