import * as fc from 'fast-check';
import { BATCHES } from './sample-operations.ts';
import {
  AddRequest,
  ListRequest,
  OperationBatch_Kind,
  SessionRequest,
  TransactionRequest,
} from '../../proto/gen/atomic/v1/atomic.ts';
import type { PeerId } from '../../common/model/ids.ts';
import { encodeFrame } from '../../server/raft/transport/codec/frame-encoder.ts';
import { anyAddressed } from '../support/raft/message-arbitraries.ts';

const GROUP = 'Atomic';
/** The samples are the same in every run. Only their mutations depend on the seed. */
export const SAMPLES = { seed: 1, numRuns: 200 };
const OPERATIONS_MAX = 4;

const ADDRESSED = await fc.sample(fc.array(anyAddressed, { minLength: 1, maxLength: 4 }), SAMPLES);

/**
 * Returns frames from non-members to `to`. None carries the correct incarnation of the receiver.
 */
export function framesTo(to: PeerId): readonly Uint8Array[] {
  return ADDRESSED.map((all, index) => {
    const nodes = all.map(({ message: { from, fromIncarnation } }) => {
      return { group: GROUP, peer: from, incarnation: fromIncarnation };
    });
    const omitsEnvelopes = index % 2 === 0;
    const hello = { formatVersionMin: 0, formatVersionMax: 9, nodes, omitsEnvelopes };
    const messages = all.map((one) => ({ ...one, group: GROUP, message: { ...one.message, to } }));
    if (!omitsEnvelopes) return encodeFrame({ hello, messages });
    // Concatenated frames are one frame, in which every second batch has no envelope.
    const last = {};
    const twice = messages.flatMap((message) => [message, message]);
    const batches = twice.map((message) => encodeFrame({ messages: [message] }, last));
    return Buffer.concat([encodeFrame({ hello }), ...batches]);
  });
}

/** Valid session requests that read and write random counters. */
export const SESSION_REQUESTS = await sessionRequests();

async function sessionRequests(): Promise<readonly Uint8Array[]> {
  const batch = fc.integer({ min: 1, max: OPERATIONS_MAX }).chain((length) => {
    const column = fc.uint8Array({ minLength: length * 8, maxLength: length * 8 });
    const kinds = fc.uint8Array({ minLength: length, maxLength: length, min: 1, max: 3 });
    return fc.record({
      number: fc.nat(99),
      kinds,
      ids: column,
      expectedValues: column,
      newValues: column,
    });
  });
  const asRows = fc
    .constantFrom(...BATCHES)
    .map(({ rows, transaction = false, requestId = '' }) => {
      return { operations: rows.bytes, transaction, requestId };
    });
  const several = fc.array(fc.oneof(batch, asRows), { minLength: 1, maxLength: 3 });
  return (await fc.sample(several, SAMPLES)).map((batches) => {
    return SessionRequest.encode(SessionRequest.fromPartial({ batches })).finish();
  });
}

/** Returns a valid request for each of the unary methods that have the most fields. */
export function unaryRequests(): Record<'add' | 'transaction' | 'list', Uint8Array> {
  const add = { name: 'zähler', delta: 2n, min: -5n, max: 5n, ttl: { seconds: 1n, nanos: 5 } };
  const requests = [
    { $case: 'add', add },
    { $case: 'exchange', exchange: { name: 'stock', value: 7n, ifAbsent: true } },
    { $case: 'expire', expire: { name: 'stock', ttl: add.ttl } },
    { $case: 'delete', delete: { name: 'zähler', expectedValue: 1n } },
  ] as const;
  const operations = requests.map((request) => ({ request }));
  const list = { prefix: 'z', pageToken: '12345', pageSize: 3 };
  return {
    add: AddRequest.encode(AddRequest.fromPartial({ ...add, requestId: 'one' })).finish(),
    transaction: TransactionRequest.encode(TransactionRequest.fromPartial({ operations })).finish(),
    list: ListRequest.encode(ListRequest.fromPartial(list)).finish(),
  };
}

/** Returns a `Session` message for each kind of batch. */
export function otherRequests(): readonly Uint8Array[] {
  return Object.values(OperationBatch_Kind).map((kind) => {
    const batches = [
      { kind, sessionId: 1 },
      { kind, list: { prefix: 'a' } },
      { kind, lock: { name: 'lock', token: 'a', ttlMs: 50, waitMs: 20, permits: 2 } },
    ];
    return SessionRequest.encode(SessionRequest.fromPartial({ batches })).finish();
  });
}
