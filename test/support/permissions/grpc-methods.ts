// The class of every gRPC method and of every kind of batch in a Session stream. It is written by
// hand, independently of the server's rules.
import { isDeepStrictEqual } from 'node:util';
import { status } from '@grpc/grpc-js';
import type { Operation } from '../../../common/counters/operation.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import * as braft from '../../../proto/gen/example/atomic.ts';
import { EXAMPLES, type Example } from '../counters/operation-examples.ts';
import { HELD_KEY, ID, KEY, RESERVATION, VALUE } from './victim.ts';

/** A valid request that aims at the victim's data. */
export type Attempt<Request, Response> = { readonly title: string; readonly request: Request } & (
  | { readonly class: 'write' }
  /** `finds` returns whether a response shows the victim's data. */
  | { readonly class: 'read'; readonly finds: (response: Response) => boolean }
);

export type UnaryAttempt = Attempt<Uint8Array, Buffer> & {
  readonly path: string;
  /** Default: OK. */
  readonly codeIfPermitted?: status;
};

export type BatchAttempt =
  | Attempt<api.OperationBatch, api.BatchResult>
  | {
      /** A batch of the class `stream` affects only its own stream. */
      readonly class: 'members' | 'stream';
      readonly title: string;
      readonly request: api.OperationBatch;
    };

type Method<Request, Response> = {
  readonly path: string;
  readonly requestSerialize: (request: Request) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Response;
};

const COUNTERS = api.AtomicServiceService;
const BRAFT = braft.AtomicServiceService;
const Kind = api.OperationBatch_Kind;
const name = KEY;
const reservationId = RESERVATION;
const second = { seconds: 1n, nanos: 0 };
const READ = { request: { $case: 'get', get: { name } } } as const;
const WRITE = { request: { $case: 'add', add: { name, delta: 1n } } } as const;
const hasReservation = (page?: api.ListReservationsResponse) => page?.reservations.length !== 0;
const startsWithValue = ({ results: [first] }: api.BatchResponse): boolean =>
  first?.response?.$case === 'get' && first.response.get.value === VALUE;

/** Callers without credentials may use these. They show addresses, health and public definitions. */
export const PUBLIC_METHODS = [
  '/raft.v1.CliService/GetLeader',
  '/raft.v1.CliService/ListPeers',
  '/grpc.health.v1.Health/Check',
  '/grpc.health.v1.Health/List',
  '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
  '/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo',
];

/** Only administrators or members may use these. */
export const RESTRICTED_METHODS = Object.entries({
  'atomic.v1.MaintenanceService':
    'GetStateHash GetDesiredSettings GetContinuity Backup ListKeyspaces DeleteKeyspace ' +
    'ListSequences GrantRange CloseSequences DeleteSequence SetSequences PrepareReopening StageBackup',
  'atomic.v1.MonitoringService': 'GetActivity',
  'raft.v1.CliService':
    'AddPeer RemovePeer ChangePeers ResetPeer Snapshot TransferLeader GetStatus AddLearner ' +
    'RemoveLearner PromoteLearner ClaimOperator Campaign SetReadonly Bootstrap JoinFresh ' +
    'GetReplica PrepareReset CommitReset ReopenReset CloseReset UndoReset',
  'raft.v1.RaftService': 'StreamFrames ListSnapshotFiles ReadSnapshotFile',
}).flatMap(([service, methods]) => methods.split(' ').map((method) => `/${service}/${method}`));

export const UNARY_ATTEMPTS: readonly UnaryAttempt[] = [
  ...Object.values(EXAMPLES).map(attemptOf),
  write(
    COUNTERS.reserve,
    api.ReserveRequest.create({
      reservationId,
      ttl: second,
      holds: [{ name, amount: 1n, max: 2n * VALUE }],
    }),
  ),
  write(COUNTERS.settle, api.SettleRequest.create({ reservationId, amounts: [1n] })),
  write(COUNTERS.extend, api.ExtendRequest.create({ reservationId, ttl: second })),
  write(COUNTERS.reportUsage, { usages: [{ reservationId, totals: [1n] }] }),
  write(COUNTERS.lock, api.LockRequest.create({ name: 'new', token: 'token', ttl: second })),
  write(COUNTERS.unlock, { token: reservationId }),
  write(COUNTERS.registerSession, {}),
  write(COUNTERS.closeSession, { sessionId: 1 }),
  write(COUNTERS.transaction, api.TransactionRequest.create({ operations: [READ, WRITE] })),
  write(
    COUNTERS.transaction,
    api.TransactionRequest.create({ operations: [READ], requestId: 'a' }),
    ' of reads with a request ID',
  ),
  write(COUNTERS.batch, api.BatchRequest.create({ operations: [READ, WRITE] })),
  write(
    COUNTERS.batch,
    api.BatchRequest.create({ operations: [READ], requestId: 'c' }),
    ' of reads with a request ID',
  ),
  ...[COUNTERS.sessionCalls, COUNTERS.sessionCallStream, COUNTERS.sessionFollowUps].map(
    (method) => ({
      ...write(method, {
        calls: [{ sequence: 1, request: { $case: 'unlock', unlock: { token: reservationId } } }],
        sessionId: 1,
        lowestPending: 1,
        position: '',
      }),
      codeIfPermitted: status.FAILED_PRECONDITION,
    }),
  ),
  write(BRAFT.exchange, { id: ID, value: 1n }),
  write(BRAFT.compareExchange, { id: ID, expectedValue: VALUE, newValue: 1n }),
  read(COUNTERS.describe, api.DescribeRequest.create({ name }), ({ value }) => value === VALUE),
  read(
    COUNTERS.list,
    api.ListRequest.create({ withUsage: true }),
    ({ usage }) => usage?.keys !== 0,
  ),
  read(COUNTERS.list, api.ListRequest.create(), ({ counters }) => counters.length > 0),
  ...['', HELD_KEY].map((name) =>
    read(COUNTERS.listReservations, api.ListReservationsRequest.create({ name }), hasReservation),
  ),
  read(
    COUNTERS.transaction,
    api.TransactionRequest.create({ operations: [READ] }),
    startsWithValue,
  ),
  read(COUNTERS.batch, api.BatchRequest.create({ operations: [READ] }), startsWithValue),
  read(
    COUNTERS.sessionCalls,
    api.SessionCallsRequest.create({
      calls: [{ request: { $case: 'batch', batch: { operations: [READ] } } }],
    }),
    ({ results: [first] }) =>
      first?.response?.$case === 'batch' && startsWithValue(first.response.batch),
  ),
  read(BRAFT.get, { id: ID }, ({ oldValue }) => oldValue === VALUE),
];

const GET: Operation = { type: 'get', key: KEY };
const ADD: Operation = { type: 'add', key: KEY, delta: 1n };
const batchOf = (fields: Partial<api.OperationBatch>) => ({
  ...api.OperationBatch.create(),
  ...fields,
});
const rowsOf = (...operations: Operation[]) => ({ operations: encodeRows(operations).bytes });
const hasValue = ({ values }: api.BatchResult): boolean => values.some((byte) => byte !== 0);

export const BATCH_ATTEMPTS: readonly BatchAttempt[] = [
  { class: 'read', title: 'reads', request: batchOf(rowsOf(GET)), finds: hasValue },
  { class: 'write', title: 'a read and a write', request: batchOf(rowsOf(GET, ADD)) },
  {
    class: 'write',
    title: 'a transaction',
    request: batchOf({ ...rowsOf(ADD), transaction: true }),
  },
  {
    class: 'write',
    title: 'reads with a request ID',
    request: batchOf({ ...rowsOf(GET), requestId: 'b' }),
  },
  {
    class: 'read',
    title: 'a description',
    request: batchOf({ kind: Kind.KIND_DESCRIBE, describe: { name, database: 0 } }),
    finds: ({ description }) => description?.value === VALUE,
  },
  {
    class: 'read',
    title: 'a list',
    request: batchOf({ kind: Kind.KIND_LIST }),
    finds: ({ page }) => page?.counters.length !== 0,
  },
  {
    class: 'read',
    title: 'a list of reservations',
    request: batchOf({ kind: Kind.KIND_LIST_RESERVATIONS }),
    finds: ({ reservations }) => hasReservation(reservations),
  },
  {
    class: 'write',
    title: 'a new session',
    request: batchOf({ kind: Kind.KIND_REGISTER_SESSION }),
  },
  {
    class: 'write',
    title: 'the end of a session',
    request: batchOf({ kind: Kind.KIND_CLOSE_SESSION, sessionId: 1 }),
  },
  {
    class: 'write',
    title: 'a lock',
    request: batchOf({
      kind: Kind.KIND_LOCK,
      lock: { name: 'new', token: 'token', ttlMs: 1_000, waitMs: 1_000, permits: 1 },
    }),
  },
  { class: 'stream', title: 'a cancellation', request: batchOf({ kind: Kind.KIND_CANCEL_LOCK }) },
  { class: 'stream', title: 'a ping', request: batchOf({ kind: Kind.KIND_PING }) },
  {
    class: 'members',
    title: "a member's session",
    request: batchOf({ kind: Kind.KIND_REGISTER_MEMBER }),
  },
  { class: 'members', title: 'procedures', request: batchOf({ kind: Kind.KIND_EVALUATE }) },
];

function attemptOf({ access, grpc: { method, response } }: Example): UnaryAttempt {
  if (access === 'write') return write(method, KEY);
  return read(method, KEY, (found) => isDeepStrictEqual({ ...found, ...response }, found));
}

function write<Request>(
  { path, requestSerialize }: Method<Request, unknown>,
  request: NoInfer<Request>,
  variant = '',
): UnaryAttempt {
  return { class: 'write', title: path + variant, path, request: requestSerialize(request) };
}

function read<Request, Response>(
  { path, requestSerialize, responseDeserialize }: Method<Request, Response>,
  request: NoInfer<Request>,
  finds: (response: Response) => boolean,
): UnaryAttempt {
  return {
    class: 'read',
    title: path,
    path,
    request: requestSerialize(request),
    finds: (bytes) => finds(responseDeserialize(bytes)),
  };
}
