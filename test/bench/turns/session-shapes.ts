// The ways in which the benchmark sends each row of session-cases.ts.
import { randomUUID } from 'node:crypto';
import {
  REQUEST_ID_BYTES_MAX,
  TRANSACTION_OPERATIONS_MAX,
  type RowOperation,
} from '../../../common/counters/operation.ts';
import { DONE } from '../../../common/counters/results.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import {
  AtomicServiceService,
  OperationBatch,
  OperationBatch_Kind as Kind,
  RegisterSessionResponse,
} from '../../../proto/gen/atomic/v1/atomic.ts';
import { DEFAULT_SERVICE_LIMITS } from '../../../server/atomic/service/admission/admission.ts';
import { MESSAGE_BATCHES_MAX } from '../../../server/ports/grpc/counters/definition.ts';
import { GrpcCaller } from '../../support/network/grpc-caller.ts';
import type { Case, Send, Setup } from './case.ts';
import { PLENTY, times } from './data.ts';
import { headersOf, sendCalls, sessionCalls, type Sending } from './grpc-sender.ts';

/** Returns the rows that a shape repeats, given the number of the repetition. The first is checked. */
export type Rows = (n: number) => readonly RowOperation[];

export type RowOptions = Setup & {
  /** Matches the result of the first row. Default: its status is DONE. */
  readonly result?: RegExp;
  /** Default: all. */
  readonly shapes?: readonly (keyof typeof SHAPES)[];
};

const { batchOperationsMax, messageBytesMax } = DEFAULT_SERVICE_LIMITS;
/** Leaves room for the batches' other fields, and for longer numbers in later repetitions. */
const ROW_BYTES_MAX = messageBytesMax * 0.9;
const SUCCEEDED = new RegExp(`^OK status ${DONE}$`);
const WRITE: RowOperation = { type: 'add', key: 'w', delta: 1n };
const FAILING: RowOperation = {
  type: 'compareExchange',
  key: 'w',
  expectedValue: PLENTY,
  newValue: 1n,
};

export const batchOf = (fields: Partial<OperationBatch>): OperationBatch => ({
  ...OperationBatch.create(),
  ...fields,
});

export const newRequestId = (): string => randomUUID().padEnd(REQUEST_ID_BYTES_MAX, '-');

/** Fills a message with batches of up to `size` rows, each of which ends with `last`. */
export function batchesOf(rows: Rows, size: number, ...last: RowOperation[]): OperationBatch[] {
  const { count, bytes } = encodeRows(rows(0));
  const total = Math.floor(Math.min(batchOperationsMax / count, ROW_BYTES_MAX / bytes.length));
  const each = Math.max(1, Math.min(total, Math.floor((size - last.length) / count)));
  return times(Math.min(MESSAGE_BATCHES_MAX, Math.floor(total / each)), (batch) => {
    const operations = times(each, (n) => rows(batch * each + n)).flat();
    return batchOf({ operations: encodeRows([...operations, ...last]).bytes });
  });
}

const transactionsOf = (rows: Rows, last: RowOperation): OperationBatch[] =>
  batchesOf(rows, TRANSACTION_OPERATIONS_MAX, last).map((one) => ({ ...one, transaction: true }));

function plainSend(batches: readonly OperationBatch[], sending?: Sending): Send {
  const calls = sessionCalls(batches, sending);
  return (caller, signal) => sendCalls(caller, calls, signal);
}

/** Sends one batch as the first of a new session. */
function numberedSend(batches: readonly OperationBatch[]): Send {
  return async (caller, signal) => {
    using connection = new GrpcCaller(caller.server);
    const { path } = AtomicServiceService.registerSession;
    const { response } = await connection.call(path, new Uint8Array(), headersOf(caller.writer));
    const { sessionId } = RegisterSessionResponse.decode(response);
    const firstWriteId = { sessionId, sequence: 1, lowestPending: 1 };
    const numbered = batches.map((one) => ({ ...one, firstWriteId, onlyCopy: true }));
    return await plainSend(numbered)(caller, signal);
  };
}

type Shape = (rows: Rows) => OperationBatch[];

const SHAPES = {
  single: (rows) => [batchOf({ operations: encodeRows(rows(0)).bytes })],
  batch: (rows) => batchesOf(rows, batchOperationsMax),
  // Reads then go through the log, and the leader tries writes that change nothing in vain.
  'batch that ends with a write': (rows) => batchesOf(rows, batchOperationsMax, WRITE),
  'small batches': (rows) => batchesOf(rows, batchOperationsMax / MESSAGE_BATCHES_MAX),
  transactions: (rows) => transactionsOf(rows, WRITE),
  'small transactions': (rows) =>
    batchesOf(rows, rows(0).length).map((one) => ({ ...one, transaction: true })),
  'undone transactions': (rows) => transactionsOf(rows, FAILING),
  'request IDs': (rows) =>
    batchesOf(rows, TRANSACTION_OPERATIONS_MAX).map((one) => ({
      ...one,
      requestId: newRequestId(),
    })),
  'write ID': (rows) => batchesOf(rows, batchOperationsMax, WRITE),
} satisfies Record<string, Shape>;

const ALL_SHAPES = Object.keys(SHAPES).filter(
  (name): name is keyof typeof SHAPES => name in SHAPES,
);

/** Returns the cases of one row of operations. */
export function operations(title: string, rows: Rows, options: RowOptions = {}): Case[] {
  const { result, shapes = ALL_SHAPES, ...setup } = options;
  return shapes.map((shape) => ({
    ...setup,
    name: `session ${title}: ${shape}`,
    covers: () => [
      AtomicServiceService.session.path,
      `kind ${Kind.KIND_UNSPECIFIED}`,
      ...rows(0).map(({ type }) => `row ${type}`),
    ],
    expected: result ?? (shape === 'undone transactions' ? /^OK status [25]$/ : SUCCEEDED),
    isSingle: shape === 'single',
    build: () => (shape === 'write ID' ? numberedSend : plainSend)(SHAPES[shape](rows)),
  }));
}

export type MessageOptions = Setup & Sending & { readonly result?: RegExp };

/** Returns the case of one message, which `options` can repeat. */
export function message(
  title: string,
  batches: () => readonly OperationBatch[],
  options: MessageOptions = {},
): Case[] {
  const { result = /^OK/ } = options;
  const build = (): Send => plainSend(batches(), options);
  const covers = (): string[] => batches().map(({ kind }) => `kind ${kind}`);
  const isSingle = title.endsWith(': single');
  return [{ ...options, name: `session ${title}`, covers, expected: result, isSingle, build }];
}

/** Returns the cases of a batch without operations. */
export function kind(
  title: string,
  batch: Partial<OperationBatch>,
  options?: MessageOptions,
): Case[] {
  const most = (): OperationBatch[] => times(MESSAGE_BATCHES_MAX, () => batchOf(batch));
  return [
    ...message(`${title}: single`, () => [batchOf(batch)], options),
    ...message(`${title}: messages`, most, { ...options, messages: 16, gzip: true }),
    ...message(`${title}: streams`, () => most().slice(0, 64), { ...options, streams: 256 }),
  ];
}
