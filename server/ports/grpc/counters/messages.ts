// The mapping between atomic.v1 messages and operations, shared by the unary calls and Transaction.
import {
  NAME_BYTES_MAX,
  TTL_MS_MAX,
  type Key,
  type Operation,
} from '../../../../proto/counters/operation.ts';
import { DONE, type Result } from '../../../../proto/counters/results.ts';
import { checkOperation } from '../../../../proto/counters/validation.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { Duration } from '../../../../proto/gen/google/protobuf/duration.ts';
import { ArgumentError, checkText } from './arguments.ts';

const NANOS_PER_MS = 1_000_000;
const NANOS_MAX = 999_999_999;

/** The fields that the requests of all operations may have. */
export type OperationRequest = {
  readonly id?: bigint | undefined;
  readonly name: string;
  readonly requestId?: string;
  readonly writeId?: api.WriteId | undefined;
  readonly consistency?: api.Consistency;
};

/** Converts the request and the result of one kind of operation. */
export type Mapping<Request, Response> = {
  /** @throws ArgumentError */
  readonly operationOf: (request: Request, key: Key) => Operation;
  readonly responseOf: (result: Result) => Response;
};

export const ADD: Mapping<api.AddRequest, api.AddResponse> = {
  operationOf: ({ delta = 1n, min, max, ttl }, key) => {
    return { type: 'add', key, delta, min, max, ttlMs: ttlMsOf(ttl) };
  },
  responseOf: ({ status, value, exists, ttlMs }) => {
    return { value, applied: status === DONE, exists, ttl: durationOf(ttlMs) };
  },
};

export const GET: Mapping<api.GetRequest, api.GetResponse> = {
  operationOf: (_request, key) => ({ type: 'get', key }),
  responseOf: ({ value, exists, ttlMs }) => ({ value, exists, ttl: durationOf(ttlMs) }),
};

export const EXCHANGE: Mapping<api.ExchangeRequest, api.ExchangeResponse> = {
  operationOf: ({ value, ttl, ifAbsent }, key) => {
    return {
      type: 'exchange',
      key,
      value: required('value', value),
      ttlMs: ttlMsOf(ttl),
      ifAbsent,
    };
  },
  responseOf: previousStateOf,
};

export const COMPARE_EXCHANGE: Mapping<api.CompareExchangeRequest, api.CompareExchangeResponse> = {
  operationOf: (request, key) => ({
    type: 'compareExchange',
    key,
    expectedValue: required('expected_value', request.expectedValue),
    newValue: required('new_value', request.newValue),
  }),
  responseOf: ({ status, value, exists }) => {
    return { exchanged: status === DONE, oldValue: value, existed: exists };
  },
};

export const DELETE: Mapping<api.DeleteRequest, api.DeleteResponse> = {
  operationOf: ({ expectedValue }, key) => ({ type: 'delete', key, expectedValue }),
  responseOf: previousStateOf,
};

export const EXPIRE: Mapping<api.ExpireRequest, api.ExpireResponse> = {
  operationOf: ({ ttl }, key) => ({ type: 'expire', key, ttlMs: ttlMsOf(ttl) }),
  responseOf: GET.responseOf,
};

/** Converts and validates a request. @throws ArgumentError */
export function operationOf<Request extends OperationRequest>(
  mapping: Mapping<Request, unknown>,
  request: Request,
): Operation {
  const operation = mapping.operationOf(request, keyOf(request));
  // The key and the TTL are valid by now, and the remaining fields have the same names in the proto.
  const problem = checkOperation(operation);
  if (problem !== undefined) throw new ArgumentError(`${problem.field}: ${problem.text}`);
  return operation;
}

/** Converts a remaining TTL in milliseconds. */
export function durationOf(ttlMs: number | undefined): Duration | undefined {
  if (ttlMs === undefined) return undefined;
  return { seconds: BigInt(Math.floor(ttlMs / 1_000)), nanos: (ttlMs % 1_000) * NANOS_PER_MS };
}

function previousStateOf({ status, value, exists }: Result): api.ExchangeResponse {
  return { oldValue: value, applied: status === DONE, existed: exists };
}

function keyOf({ id, name }: OperationRequest): Key {
  if (id !== undefined) {
    if (name === '') return id;
    throw new ArgumentError('name: is set together with id; set only one of them');
  }
  if (name === '') {
    throw new ArgumentError(`name: is empty; set a name of 1 to ${NAME_BYTES_MAX} bytes, or an id`);
  }
  checkText('name', name, NAME_BYTES_MAX);
  return name;
}

function required(field: string, value: bigint | undefined): bigint {
  if (value === undefined)
    throw new ArgumentError(`${field}: is required; set it, even if it is 0`);
  return value;
}

function ttlMsOf(ttl: Duration | undefined): number | undefined {
  if (ttl === undefined) return undefined;
  const { seconds, nanos } = ttl;
  const ttlMs = Number(seconds) * 1_000 + Math.ceil(nanos / NANOS_PER_MS);
  const isWellFormed = seconds >= 0n && nanos >= 0 && nanos <= NANOS_MAX;
  if (isWellFormed && ttlMs > 0 && ttlMs <= TTL_MS_MAX) return ttlMs;
  throw new ArgumentError(
    `ttl: ${seconds} seconds and ${nanos} nanos is not valid; use a positive duration of at most ` +
      `100 years, with nanos from 0 to ${NANOS_MAX}, or omit it`,
  );
}
