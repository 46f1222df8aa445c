import { Buffer } from 'node:buffer';
import {
  INT64_MAX,
  INT64_MIN,
  NAME_BYTES_MAX,
  TTL_MS_MAX,
  type Key,
  type Operation,
} from './operation.ts';

/**
 * An invalid argument. `field` is a property of `Operation`, which each API translates to its own
 * name for it. `text` gives the cause and the remedy.
 */
export type Problem = { readonly field: OperationField; readonly text: string };

export type OperationField =
  'key' | 'delta' | 'min' | 'max' | 'value' | 'expectedValue' | 'newValue' | 'ttlMs';

/** A UTF-16 code unit takes at most this many bytes in UTF-8. */
const BYTES_PER_CODE_UNIT_MAX = 3;

/** Returns the first invalid argument of an operation. Also checks the types, for JavaScript. */
export function checkOperation(operation: Operation): Problem | undefined {
  return checkKey(operation.key) ?? checkArguments(operation);
}

function checkArguments(operation: Operation): Problem | undefined {
  switch (operation.type) {
    case 'get':
      return undefined;
    case 'add':
      return checkInt64('delta', operation.delta) ?? checkBounds(operation) ?? checkTtl(operation);
    case 'exchange':
      return checkInt64('value', operation.value) ?? checkTtl(operation);
    case 'compareExchange':
      return (
        checkInt64('expectedValue', operation.expectedValue) ??
        checkInt64('newValue', operation.newValue)
      );
    case 'delete':
      return checkOptionalInt64('expectedValue', operation.expectedValue);
    case 'expire':
      return checkTtl(operation);
  }
}

function checkKey(key: Key): Problem | undefined {
  if (typeof key === 'bigint') return checkInt64('key', key);
  const field = 'key';
  if (typeof key !== 'string') {
    return { field, text: `expected a string or a bigint, got ${typeof key}` };
  }
  if (key === '') return { field, text: `is empty; use 1 to ${NAME_BYTES_MAX} bytes` };
  if (!key.isWellFormed()) {
    return { field, text: 'has an unpaired surrogate; use text that can be encoded as UTF-8' };
  }
  if (key.length * BYTES_PER_CODE_UNIT_MAX <= NAME_BYTES_MAX) return undefined;
  const bytes = Buffer.byteLength(key);
  if (bytes <= NAME_BYTES_MAX) return undefined;
  const text = `has ${bytes} bytes, but the limit is ${NAME_BYTES_MAX}; shorten or hash it`;
  return { field, text };
}

function checkBounds({ min, max }: Extract<Operation, { type: 'add' }>): Problem | undefined {
  const problem = checkOptionalInt64('min', min) ?? checkOptionalInt64('max', max);
  if (problem !== undefined || min === undefined || max === undefined || min <= max) return problem;
  return { field: 'min', text: `${min} is greater than max (${max}); lower min or raise max` };
}

function checkTtl({ ttlMs }: { readonly ttlMs?: number | undefined }): Problem | undefined {
  if (ttlMs === undefined) return undefined;
  if (Number.isInteger(ttlMs) && ttlMs >= 1 && ttlMs <= TTL_MS_MAX) return undefined;
  const text = `${ttlMs} ms is not valid; use whole milliseconds from 1 ms to 100 years, or omit it`;
  return { field: 'ttlMs', text };
}

function checkOptionalInt64(field: OperationField, value: bigint | undefined): Problem | undefined {
  return value === undefined ? undefined : checkInt64(field, value);
}

function checkInt64(field: OperationField, value: bigint): Problem | undefined {
  if (typeof value !== 'bigint') return { field, text: `expected a bigint, got ${typeof value}` };
  if (value >= INT64_MIN && value <= INT64_MAX) return undefined;
  return { field, text: `${value} is outside int64; use ${INT64_MIN} to ${INT64_MAX}` };
}
