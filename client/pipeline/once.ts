// Counts an event once, with a marker key that the same transaction creates. All clients must derive
// the same marker; see docs/guides/count-once.md#markers-of-events.
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { TRANSACTION_OPERATIONS_MAX, type Operation } from '../../common/counters/operation.ts';
import { CLIENT_OPERATIONS } from '../../common/counters/operations/table.ts';
import { NOT_APPLIED, resultAt, type ResultColumns } from '../../common/counters/results.ts';
import { operationOf, typeName } from '../../common/counters/validation.ts';
import { checkString, DIALECT, requestIdOf } from '../api/arguments.ts';
import type {
  OnceAddResult,
  OnceOptions,
  OnceTransactionResult,
  WriteOptions,
} from '../api/call-types.ts';
import { invalidArgument } from '../api/option-names.ts';
import { transactionResult } from '../api/results.ts';
import type { ClientRequest } from './call.ts';

type Options = WriteOptions & Partial<OnceOptions>;

const EVENT_ID_BYTES_MAX = 512;
const HASH_BYTES = 16;
const LENGTH_BYTES = 4;

const MARKER_DIALECT = { ...DIALECT, nameOf: () => 'onceTtlMs' };

/** A period without an ID counts too, so that an event whose ID is undefined causes an error. */
export function hasOnce(options: Options): boolean {
  if (typeName(options) !== 'object') return false;
  return options.once !== undefined || options.onceTtlMs !== undefined;
}

/** Returns the transaction of the marker and `operations`. @throws AtomicError `invalidArgument` */
export function onceRequest(operations: readonly Operation[], options: Options): ClientRequest {
  const { once = '', onceTtlMs: ttlMs } = options;
  if (once === '') throw invalidArgument('once', "is empty or missing; pass the event's ID");
  checkString('once', once, EVENT_ID_BYTES_MAX);
  if (ttlMs === undefined) {
    throw invalidArgument('onceTtlMs', 'is required with once; say how long a repeat may take');
  }
  if (operations.length >= TRANSACTION_OPERATIONS_MAX) {
    const limit = `with once, use 1 to ${TRANSACTION_OPERATIONS_MAX - 1}`;
    throw invalidArgument('operations', `has ${operations.length} elements; ${limit}`);
  }
  const key = markerOf(once, operations);
  const marker = { type: 'exchange', key, value: 1n, ifAbsent: true, ttlMs } as const;
  return {
    operations: [operationOf(marker, MARKER_DIALECT), ...operations],
    path: 'write',
    transaction: true,
    requestId: requestIdOf(options),
    markers: 1,
  };
}

export function onceAddResult(
  results: ResultColumns,
  at: number,
  { operations: [, add = {}] }: { readonly operations: readonly object[] },
): OnceAddResult {
  if (results.statuses[at] === NOT_APPLIED) {
    return { applied: true, duplicate: true, value: undefined };
  }
  return { ...CLIENT_OPERATIONS.add.api.result(resultAt(results, at + 1), add), duplicate: false };
}

export function onceTransactionResult(
  results: ResultColumns,
  at: number,
  { operations }: ClientRequest,
): OnceTransactionResult {
  if (results.statuses[at] === NOT_APPLIED) {
    return { applied: true, duplicate: true, failedIndex: undefined, results: [] };
  }
  const result = transactionResult(operations.slice(1), (index) =>
    resultAt(results, at + 1 + index),
  );
  return { ...result, duplicate: false };
}

function markerOf(eventId: string, operations: readonly Operation[]): string {
  const names = new Set(operations.map(({ key }) => String(key)));
  const keys = Array.from(names, (name) => Buffer.from(name)).sort((a, b) => a.compare(b));
  const hash = createHash('sha256');
  const length = Buffer.alloc(LENGTH_BYTES);
  for (const part of [Buffer.from(eventId), ...keys]) {
    length.writeUInt32BE(part.length);
    hash.update(length).update(part);
  }
  return `once:${hash.digest().toString('base64url', 0, HASH_BYTES)}`;
}
