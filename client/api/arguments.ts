// Validates the arguments of calls, including their types, and converts them to operations. Every
// function throws an AtomicError with the code `invalidArgument`.
import { Buffer } from 'node:buffer';
import {
  NAME_BYTES_MAX,
  REQUEST_ID_BYTES_MAX,
  TRANSACTION_OPERATIONS_MAX,
  type Operation,
} from '../../proto/counters/operation.ts';
import { checkOperation } from '../../proto/counters/validation.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import { checkNames, invalidArgument, typeName } from './option-names.ts';
import type {
  AddOptions,
  CallOptions,
  CompareExchangeValues,
  CreateOptions,
  DeleteOptions,
  ExchangeOptions,
  GetOptions,
  Int64,
  Key,
  ListOptions,
  ReadConsistency,
  TransactionOperation,
  WriteOptions,
} from './call-types.ts';

const CALL = ['timeoutMs', 'signal'];
const WRITE = ['requestId', ...CALL];

/** The options of each method. */
export const OPTION_NAMES = {
  read: new Set(['consistency', ...CALL]),
  write: new Set(WRITE),
  add: new Set(['min', 'max', 'ttlMs', ...WRITE]),
  create: new Set(['ttlMs', ...WRITE]),
  exchange: new Set(['ifAbsent', 'ttlMs', ...WRITE]),
  delete: new Set(['expectedValue', ...WRITE]),
  sequence: new Set(['blockSize']),
  list: new Set(['prefix', 'pageToken', 'pageSize', ...CALL]),
} as const;

const TRANSACTION_FIELDS = new Map<unknown, ReadonlySet<string>>(
  Object.entries({
    get: [],
    add: ['delta', 'min', 'max', 'ttlMs'],
    exchange: ['value', 'ifAbsent', 'ttlMs'],
    compareExchange: ['expectedValue', 'newValue'],
    delete: ['expectedValue'],
    expire: ['ttlMs'],
  } satisfies Record<Operation['type'], string[]>).map(([type, fields]) => [
    type,
    new Set(['type', 'key', ...fields]),
  ]),
);

const CONSISTENCIES: ReadonlySet<string> = new Set(['linearizable', 'lease', 'member']);

/** Largest delay that `setTimeout` supports. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1;
const PAGE_SIZE_MAX = 1_000;

export function getOperation(key: Key): Operation {
  return checked({ type: 'get', key });
}

export function addOperation(key: Key, delta: Int64, options: AddOptions): Operation {
  if (typeName(delta) === 'object') {
    throw invalidArgument('delta', 'expected an integer, got an object; use add(key, 1, options)');
  }
  return checked({
    type: 'add',
    key,
    delta: int64('delta', delta),
    min: optionalInt64('min', options.min),
    max: optionalInt64('max', options.max),
    ttlMs: ttlOf(options),
  });
}

export function exchangeOperation(key: Key, value: Int64, options: ExchangeOptions): Operation {
  const { ifAbsent } = options;
  if (ifAbsent !== undefined) checkType('ifAbsent', ifAbsent, 'boolean');
  const ttlMs = ttlOf(options);
  return checked({ type: 'exchange', key, value: int64('value', value), ttlMs, ifAbsent });
}

export function compareExchangeOperation(key: Key, values: CompareExchangeValues): Operation {
  checkType('values', values, 'object');
  // Both values are required, so a misspelling cannot go unnoticed, but a misplaced option could.
  for (const name in values) {
    if (!OPTION_NAMES.add.has(name)) continue;
    throw invalidArgument(name, 'unknown in values; options belong in the third argument');
  }
  const expectedValue = int64('expectedValue', values.expectedValue);
  const newValue = int64('newValue', values.newValue);
  return checked({ type: 'compareExchange', key, expectedValue, newValue });
}

export function deleteOperation(key: Key, options: DeleteOptions): Operation {
  const expectedValue = optionalInt64('expectedValue', options.expectedValue);
  return checked({ type: 'delete', key, expectedValue });
}

export function expireOperation(key: Key, expiry: CreateOptions): Operation {
  return checked({ type: 'expire', key, ttlMs: ttlOf(expiry) });
}

export function transactionOperations(operations: readonly TransactionOperation[]): Operation[] {
  const given: unknown = operations;
  if (!Array.isArray(given)) {
    throw invalidArgument('operations', `expected an array, got ${typeName(given)}`);
  }
  if (operations.length === 0 || operations.length > TRANSACTION_OPERATIONS_MAX) {
    const text = `has ${operations.length} elements; use 1 to ${TRANSACTION_OPERATIONS_MAX}`;
    throw invalidArgument('operations', text);
  }
  return Array.from(operations, (operation, index) => {
    try {
      return transactionOperation(operation);
    } catch (error) {
      if (!(error instanceof AtomicError)) throw error;
      throw new AtomicError(error.code, `operations[${index}].${error.message}`);
    }
  });
}

function transactionOperation(operation: TransactionOperation): Operation {
  checkFields(operation);
  const { key } = operation;
  switch (operation.type) {
    case 'get':
      return getOperation(key);
    case 'add': {
      const { delta = 1n } = operation;
      return addOperation(key, delta, operation);
    }
    case 'exchange':
      return exchangeOperation(key, operation.value, operation);
    case 'compareExchange':
      return compareExchangeOperation(key, operation);
    case 'delete':
      return deleteOperation(key, operation);
    case 'expire':
      return expireOperation(key, operation);
  }
}

function checkFields(operation: TransactionOperation | undefined): void {
  const fields = TRANSACTION_FIELDS.get(operation?.type);
  if (fields === undefined) {
    const types = [...TRANSACTION_FIELDS.keys()].join(', ');
    throw invalidArgument('type', `got ${String(operation?.type)}; use one of ${types}`);
  }
  checkNames('this type of operation', operation, fields);
}

/** Returns the request ID, or an empty string if there is none. */
export function requestIdOf({ requestId }: WriteOptions): string {
  if (requestId === undefined) return '';
  if (requestId === '') throw invalidArgument('requestId', 'is empty; use a UUID or omit it');
  checkText('requestId', requestId, REQUEST_ID_BYTES_MAX);
  return requestId;
}

export function consistencyOf({ consistency = 'linearizable' }: GetOptions): ReadConsistency {
  if (CONSISTENCIES.has(consistency)) return consistency;
  const text = `got ${consistency}; use one of ${[...CONSISTENCIES].join(', ')}`;
  throw invalidArgument('consistency', text);
}

export function checkCallOptions({ timeoutMs, signal }: CallOptions): void {
  if (timeoutMs !== undefined) checkLimit('timeoutMs', timeoutMs);
  if (signal === undefined) return;
  if (typeName(signal) !== 'object' || typeof signal.addEventListener !== 'function') {
    throw invalidArgument('signal', 'expected an AbortSignal, such as controller.signal');
  }
}

export function listRequest(options: ListOptions) {
  const { prefix = '', pageToken = '', pageSize } = options;
  checkText('prefix', prefix, NAME_BYTES_MAX);
  checkType('pageToken', pageToken, 'string');
  if (pageSize !== undefined) checkLimit('pageSize', pageSize, PAGE_SIZE_MAX);
  return { prefix, pageToken, pageSize: pageSize ?? 0 };
}

export function checkLimit(field: string, value: number, max = TIMEOUT_MAX_MS): void {
  if (Number.isInteger(value) && value >= 1 && value <= max) return;
  const given = typeof value === 'number' ? value : typeName(value);
  throw invalidArgument(field, `expected a positive integer up to ${max}, got ${given}`);
}

export function checkType(
  field: string,
  value: unknown,
  type: 'string' | 'boolean' | 'object',
): void {
  if (typeName(value) === type) return;
  throw invalidArgument(
    field,
    `expected ${type === 'object' ? 'an' : 'a'} ${type}, got ${typeName(value)}`,
  );
}

function checkText(field: string, text: string, bytesMax: number): void {
  checkType(field, text, 'string');
  if (!text.isWellFormed()) {
    throw invalidArgument(field, 'has an unpaired surrogate; use text that is valid in UTF-8');
  }
  const bytes = Buffer.byteLength(text);
  if (bytes <= bytesMax) return;
  throw invalidArgument(field, `has ${bytes} bytes, but the limit is ${bytesMax}; shorten it`);
}

function checked(operation: Operation): Operation {
  const problem = checkOperation(operation);
  if (problem !== undefined) throw invalidArgument(problem.field, problem.text);
  return operation;
}

function ttlOf({ ttlMs }: { readonly ttlMs?: unknown }): number | undefined {
  if (ttlMs === undefined || typeof ttlMs === 'number') return ttlMs;
  throw invalidArgument('ttlMs', `expected a number of milliseconds, got ${typeName(ttlMs)}`);
}

function optionalInt64(field: string, value: unknown): bigint | undefined {
  return value === undefined ? undefined : int64(field, value);
}

function int64(field: string, value: unknown): bigint {
  if (typeof value === 'bigint') return value;
  if (typeof value !== 'number') {
    throw invalidArgument(field, `expected a bigint or an integer, got ${typeName(value)}`);
  }
  if (Number.isSafeInteger(value)) return BigInt(value);
  const text = `${value} is not a safe integer; use a whole number, or a bigint beyond 2^53`;
  throw invalidArgument(field, text);
}
