// The mapping between atomic.v1 messages and operations, shared by all unary calls.
import {
  NAME_BYTES_MAX,
  TTL_MS_MAX,
  type Key,
  type Operation,
} from '../../../../common/counters/operation.ts';
import type { Field } from '../../../../common/counters/operations/layout.ts';
import {
  CLIENT_OPERATIONS,
  layoutOf,
  wordsOf,
  type OperationType,
} from '../../../../common/counters/operations/table.ts';
import type { Result } from '../../../../common/counters/results.ts';
import type { CounterPage } from '../../../../common/counters/service.ts';
import {
  operationOf,
  type Dialect,
  type UncheckedOperation,
} from '../../../../common/counters/validation.ts';
import { durationOf, millisecondsOf } from '../../../../common/grpc/duration.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { Duration } from '../../../../proto/gen/google/protobuf/duration.ts';
import { ArgumentError } from './arguments.ts';

const NANOS_MAX = 999_999_999;

const NAMES: Readonly<Record<string, string>> = { key: 'name', id: 'reservation_id' };

export const DIALECT: Dialect = {
  nameOf: (field) => NAMES[field] ?? wordsOf(withoutUnit(field), '_'),
  error: (message) => new ArgumentError(message),
};

/** The request of any operation. It also has the fields of the operation's definition. */
export type OperationRequest = {
  readonly id?: bigint | undefined;
  readonly name: string;
  readonly requestId?: string;
  readonly writeId?: api.WriteId | undefined;
  readonly consistency?: api.Consistency;
};

/** Converts and validates a request. @throws ArgumentError */
export function requestedOperation(type: OperationType, request: OperationRequest): Operation {
  const unchecked: UncheckedOperation = { type, key: keyOf(request) };
  for (const field of layoutOf(type).clientFields) {
    const value = valueOf(field, request);
    if (value !== undefined) unchecked[field.name] = value;
  }
  return operationOf(unchecked, DIALECT);
}

/** Returns the response message of an operation. */
export function responseOf(operation: Operation, result: Result): object {
  const { api } = CLIENT_OPERATIONS[operation.type];
  const response = (api.response ?? api.result)(result, operation) as Record<string, unknown>;
  for (const name in response) {
    const value = response[name];
    if (typeof value === 'number' && name.endsWith('Ms'))
      response[withoutUnit(name)] = durationOf(value);
  }
  return response;
}

export function listResponseOf({ counters, nextPosition, usage }: CounterPage): api.ListResponse {
  return {
    counters: counters.map(({ name, value, ttlMs, isText, ...rest }) => ({
      name,
      value: isText ? undefined : value,
      ...rest,
      ttl: durationOf(ttlMs),
    })),
    usage,
    nextPageToken: nextPosition?.toString() ?? '',
  };
}

export function keyOf({ id, name }: OperationRequest): Key {
  if (id !== undefined) {
    if (name === '') return id;
    throw new ArgumentError('name: is set together with id; set only one of them');
  }
  if (name === '') {
    throw new ArgumentError(`name: is empty; set a name of 1 to ${NAME_BYTES_MAX} bytes, or an id`);
  }
  return name;
}

/** In a request, a duration such as `ttlMs` is the `google.protobuf.Duration` named `ttl`. */
function valueOf({ name, kind }: Field, request: Readonly<Record<string, unknown>>): unknown {
  if (kind !== 'duration') return request[name];
  const duration = request[withoutUnit(name)] as Duration | undefined;
  return duration && checkedMilliseconds(duration, name);
}

function withoutUnit(name: string): string {
  return name.endsWith('Ms') ? name.slice(0, -2) : name;
}

/** Rounds a duration up to whole milliseconds. @throws ArgumentError */
export function checkedMilliseconds({ seconds, nanos }: Duration, field: string): number {
  const ms = millisecondsOf({ seconds, nanos });
  const isWellFormed = seconds >= 0n && nanos >= 0 && nanos <= NANOS_MAX;
  if (isWellFormed && ms > 0 && ms <= TTL_MS_MAX) return ms;
  throw new ArgumentError(
    `${DIALECT.nameOf(field)}: ${seconds} seconds and ${nanos} nanos is not valid; use a positive ` +
      `duration of at most 100 years, with nanos from 0 to ${NANOS_MAX}`,
  );
}
