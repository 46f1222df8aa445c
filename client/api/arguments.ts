// Validates the arguments of calls, including their types, and converts them to operations. Every
// function throws an AtomicError with the code `invalidArgument`.
import { drawOperations, type DrawArguments } from '../../common/counters/draws.ts';
import {
  NAME_BYTES_MAX,
  REQUEST_ID_BYTES_MAX,
  TRANSACTION_OPERATIONS_MAX,
  type Operation,
  type RowOperation,
} from '../../common/counters/operation.ts';
import { withDirection } from '../../common/counters/operations/add.ts';
import {
  OPERATION_TYPES,
  layoutOf,
  type OperationType,
} from '../../common/counters/operations/table.ts';
import { reserveOperations, type ReserveArguments } from '../../common/counters/reservations.ts';
import { DATABASES } from '../../common/counters/rows.ts';
import { positionOfPageToken, type ListQuery } from '../../common/counters/service.ts';
import {
  checkText,
  operationOf,
  typeName,
  type Dialect,
  type UncheckedOperation,
} from '../../common/counters/validation.ts';
import { TIMER_MS_MAX } from '../../common/scheduling/timer-limit.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import { checkNames, invalidArgument } from './option-names.ts';
import type {
  CallOptions,
  DrawOperation,
  GetOptions,
  Key,
  KeyOperation,
  ListOptions,
  ReadConsistency,
  ThrottleOptions,
  ThrottleRate,
  TransactionOperation,
  WriteOptions,
} from './call-types.ts';

const CALL = ['timeoutMs', 'signal'];
const READ = ['consistency', ...CALL];
const WRITE = ['requestId', ...CALL];
const ONCE = ['once', 'onceTtlMs'];

/** The options of the methods that do not run one operation with the options of its definition. */
export const OPTION_NAMES = {
  call: new Set(CALL),
  read: new Set(READ),
  write: new Set(WRITE),
  transaction: new Set([...ONCE, ...WRITE]),
  create: new Set(['ttlMs', ...WRITE]),
  set: new Set(['ttlMs', ...WRITE]),
  rate: new Set(layoutOf('throttle').clientFields.map(({ name }) => name)),
  throttle: new Set(['waitMs', ...WRITE]),
  reserve: new Set(['ttlMs', 'id', 'keepOnExpiry', 'renew', ...CALL]),
  lock: new Set(['ttlMs', 'waitMs', 'permits', 'shared', 'owner', 'renew', 'signal']),
  blockAllocator: new Set(['blockSize']),
  allowance: new Set(['max', 'ttlMs']),
  reservations: new Set(['key', 'prefix', ...CALL]),
  list: new Set(['prefix', 'pageToken', 'pageSize', 'withUsage', 'withSpent', ...CALL]),
  describe: new Set(['database', ...CALL]),
} as const;

/** For each type of operation, the options of its method and the properties of its objects. */
const NAMES = new Map(
  OPERATION_TYPES.map((type) => {
    const { clientFields, isRead } = layoutOf(type);
    const fields = clientFields.map(({ name }) => name);
    const optionFields = clientFields
      .filter((field) => !field.isPositional)
      .map(({ name }) => name);
    const options = new Set([
      ...optionFields,
      ...(isRead ? READ : WRITE),
      ...(type === 'add' ? ONCE : []),
    ]);
    const names = {
      fields,
      optionFields,
      options,
      properties: new Set(['type', 'key', ...fields]),
    };
    return [type, names];
  }),
);

const HOLD_NAMES = new Set(['key', ...layoutOf('hold').clientFields.map(({ name }) => name)]);
const SOURCE_NAMES = new Set(['key', ...layoutOf('source').clientFields.map(({ name }) => name)]);
const DRAW_NAMES = new Set(['type', 'amount', 'sources']);

export const DIALECT = {
  nameOf: (field) => field,
  error: (message) => new AtomicError('invalidArgument', message),
} satisfies Dialect;

const CONSISTENCIES: ReadonlySet<string> = new Set(['linearizable', 'lease', 'member']);

export const PAGE_SIZE_MAX = 1_000;

/** The default of every method's `options`. */
export const NO_OPTIONS = Object.freeze({});

/**
 * The options with which the client renews what it holds. A full queue admits these calls,
 * because no caller could repeat them. The number of holders bounds them.
 */
export const UPKEEP = Object.freeze({});

/** Converts the arguments of an operation's method. `unchecked` has the positional ones. */
export function methodOperation(unchecked: UncheckedOperation, options: CallOptions): Operation {
  if (options !== NO_OPTIONS) {
    const names = namesOf(unchecked);
    checkNames('options', options, names.options);
    copy(names.optionFields, options, unchecked);
  }
  return withDirection(operationOf(unchecked, DIALECT));
}

/** Converts an operation that is given as one object, as in a transaction. */
export function objectOperation(given: KeyOperation): Operation {
  const names = namesOf(given);
  checkNames('this type of operation', given, names.properties);
  const unchecked = { type: given.type, key: given.key };
  copy(names.fields, given, unchecked);
  return withDirection(operationOf(unchecked, DIALECT));
}

export function checkedKey(key: Key): Key {
  return operationOf({ type: 'get', key }, DIALECT).key;
}

/** Converts the arguments of `reserve`. */
export function reservationOperations(given: ReserveArguments): RowOperation[] {
  const { ttlMs, holds }: { readonly ttlMs: unknown; readonly holds: unknown } = given;
  // The general message would be ambiguous, because a hold also has a `ttlMs`, for its counter.
  if (ttlMs === undefined) {
    throw invalidArgument('ttlMs', "is required in the options; it is the reservation's TTL");
  }
  if (Array.isArray(holds)) {
    for (const [index, hold] of holds.entries()) checkNames(`holds[${index}]`, hold, HOLD_NAMES);
  }
  return reserveOperations(given, DIALECT);
}

/** Converts the arguments of `draw`. */
export function drawRows(given: DrawArguments): RowOperation[] {
  checkNames('this type of operation', given, DRAW_NAMES);
  const { sources }: { readonly sources: unknown } = given;
  if (Array.isArray(sources)) {
    for (const [index, one] of sources.entries())
      checkNames(`sources[${index}]`, one, SOURCE_NAMES);
  }
  return drawOperations(given, DIALECT);
}

/** JavaScript may pass anything, which `objectOperation` then rejects. */
export function isDraw(given: TransactionOperation | undefined): given is DrawOperation {
  return given?.type === 'draw';
}

function copy(
  names: readonly string[],
  from: Readonly<Record<string, unknown>>,
  to: UncheckedOperation,
): void {
  for (const name of names) {
    const value = from[name];
    if (value !== undefined) to[name] = value;
  }
}

function namesOf(given: { readonly type: OperationType } | undefined) {
  const names = given && NAMES.get(given.type);
  if (names) return names;
  const types = [...OPERATION_TYPES, 'draw'].join(', ');
  throw invalidArgument('type', `got ${String(given?.type)}; use one of ${types}`);
}

/** Returns an error if the values of a compare-exchange are not an object or contain an option. */
export function misplacedOption(values: object): AtomicError | undefined {
  if (typeName(values) !== 'object') {
    return invalidArgument('values', `expected an object, got ${typeName(values)}`);
  }
  // Both values are required, so a misspelling cannot go unnoticed, but a misplaced option could.
  for (const name in values) {
    if (NAMES.get('add')?.options.has(name) !== true) continue;
    return invalidArgument(name, 'unknown in values; options belong in the third argument');
  }
  return undefined;
}

export function transactionOperations(operations: readonly TransactionOperation[]): RowOperation[] {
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
      return isDraw(operation) ? drawRows(operation) : objectOperation(operation);
    } catch (error) {
      if (!(error instanceof AtomicError)) throw error;
      throw new AtomicError(error.code, `operations[${index}].${error.message}`);
    }
  }).flat();
}

/** Returns the request ID, or undefined if there is none. */
export function requestIdOf({ requestId }: WriteOptions): string | undefined {
  if (requestId === undefined) return undefined;
  if (requestId === '') throw invalidArgument('requestId', 'is empty; use a UUID or omit it');
  checkString('requestId', requestId, REQUEST_ID_BYTES_MAX);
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

/** Checks the names in the arguments of `throttle`, and its `waitMs`. */
export function checkThrottle(rate: ThrottleRate, options: ThrottleOptions): void {
  if (typeName(rate) === 'object' && 'waitMs' in rate) {
    throw invalidArgument('waitMs', 'unknown in rate; use throttle(key, rate, { waitMs })');
  }
  checkNames('rate', rate, OPTION_NAMES.rate);
  checkNames('options', options, OPTION_NAMES.throttle);
  if (options.waitMs === undefined) return;
  if (options.waitMs !== 0) checkLimit('waitMs', options.waitMs);
  if (options.requestId === undefined) return;
  throw invalidArgument('requestId', 'identifies one write, but waitMs may need several; omit one');
}

export function listQuery(options: ListOptions): ListQuery {
  const { prefix = '', pageToken = '', pageSize, withUsage, withSpent } = options;
  if (withSpent !== undefined) checkType('withSpent', withSpent, 'boolean');
  if (withUsage !== undefined) checkType('withUsage', withUsage, 'boolean');
  checkString('prefix', prefix, NAME_BYTES_MAX);
  checkType('pageToken', pageToken, 'string');
  if (pageSize !== undefined) checkLimit('pageSize', pageSize, PAGE_SIZE_MAX);
  const position = positionOfPageToken(pageToken);
  if (position !== undefined) return { prefix, position, pageSize: pageSize ?? 0, withUsage };
  throw invalidArgument('pageToken', 'is not valid; pass the previous nextPageToken or omit it');
}

export function checkedDatabase(database = 0): number {
  if (Number.isInteger(database) && database >= 0 && database < DATABASES) return database;
  throw invalidArgument('database', `expected an integer from 0 to ${DATABASES - 1}`);
}

export function checkLimit(field: string, value: number, max = TIMER_MS_MAX): void {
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

export function checkString(field: string, text: string, bytesMax: number): void {
  checkType(field, text, 'string');
  const problem = checkText(text, bytesMax);
  if (problem !== undefined) throw invalidArgument(field, problem);
}
