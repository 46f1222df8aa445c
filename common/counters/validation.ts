import { Buffer } from 'node:buffer';
import {
  BYTES_PER_CODE_UNIT_MAX,
  NAME_BYTES_MAX,
  TTL_MS_MAX,
  type Key,
  type RowOperation,
} from './operation.ts';
import { findField, type Field } from './operations/layout.ts';
import {
  CLIENT_OPERATIONS,
  isOperationType,
  layoutOf,
  type OperationType,
  type RowType,
} from './operations/table.ts';
import { INT64_MAX, INT64_MIN } from './words.ts';

/** How an API reports an invalid argument. */
export type Dialect = {
  /** Returns the API's name for `key` or for a field. */
  readonly nameOf: (field: string) => string;
  /** The message starts with that name, and gives the cause and the remedy. */
  readonly error: (message: string) => Error;
};

/** A new object with the type and the key of an operation, and a caller's values for its fields. */
export type UncheckedOperation<Type extends RowType = OperationType> = {
  readonly type: Type;
  readonly key: Key;
  [field: string]: unknown;
};

/**
 * Makes an operation valid, in place: validates the values, including their types, converts
 * safe integers to bigints, and fills in the defaults.
 *
 * @throws the dialect's error for the first invalid argument.
 */
export function operationOf<Type extends RowType>(
  unchecked: UncheckedOperation<Type>,
  dialect: Dialect,
): Extract<RowOperation, { type: Type }> {
  const { clientFields, alwaysSetBits, ordered } = layoutOf(unchecked.type);
  reject('key', checkKey(unchecked.key), dialect);
  let bits = 0;
  // V8 reads the properties that a loop enumerates much faster than those that it must look up.
  for (const name in unchecked) {
    const value = unchecked[name];
    if (name === 'type' || name === 'key' || value === undefined) continue;
    const field = findField(clientFields, name);
    const converted = isSafeInteger(field, value) ? (unchecked[name] = BigInt(value)) : value;
    reject(name, checkField(field, converted), dialect);
    bits |= field?.bit ?? 0;
  }
  if ((alwaysSetBits & ~bits) !== 0) fillInDefaults(unchecked, dialect);
  if (ordered !== undefined && (bits & ordered.low.bit) !== 0)
    checkOrder(unchecked, ordered, dialect);
  checkCombination(unchecked, dialect);
  // The object now has the fields from which this type is derived.
  return unchecked as unknown as Extract<RowOperation, { type: Type }>;
}

function checkCombination(unchecked: UncheckedOperation<RowType>, dialect: Dialect): void {
  const { type } = unchecked;
  const conflict = isOperationType(type)
    ? CLIENT_OPERATIONS[type].api.check?.(unchecked)
    : undefined;
  if (conflict !== undefined) reject(...conflict, dialect);
}

/** Returns the cause and the remedy if a key is invalid. Also checks its type, for JavaScript. */
export function checkKey(key: Key): string | undefined {
  if (typeof key === 'bigint') return checkInt64(key);
  if (typeof key !== 'string') return `expected a string or a bigint, got ${typeName(key)}`;
  if (key === '') return `is empty; use 1 to ${NAME_BYTES_MAX} bytes`;
  return checkText(key, NAME_BYTES_MAX);
}

/** Returns the cause and the remedy if a text is too long or cannot be encoded as UTF-8. */
export function checkText(text: string, bytesMax: number): string | undefined {
  if (!text.isWellFormed()) return 'is not valid UTF-8; encode binary data as hex or base64';
  if (text.length * BYTES_PER_CODE_UNIT_MAX <= bytesMax) return undefined;
  const bytes = Buffer.byteLength(text);
  if (bytes <= bytesMax) return undefined;
  return `has ${bytes} bytes, but the limit is ${bytesMax}; shorten or hash it`;
}

/** Returns the length of a list of parts. @throws the dialect's error unless it has 1 to `max`. */
export function countOf(name: string, elements: unknown, max: number, dialect: Dialect): number {
  const { nameOf, error } = dialect;
  if (!Array.isArray(elements)) {
    throw error(`${nameOf(name)}: expected an array, got ${typeName(elements)}`);
  }
  if (elements.length >= 1 && elements.length <= max) return elements.length;
  throw error(`${nameOf(name)}: has ${elements.length} elements; use 1 to ${max}`);
}

/** Returns the type of a value for an error message. */
export function typeName(value: unknown): string {
  return value === null ? 'null' : typeof value;
}

function reject(field: string, problem: string | undefined, { nameOf, error }: Dialect): void {
  if (problem !== undefined) throw error(`${nameOf(field)}: ${problem}`);
}

function isSafeInteger(field: Field | undefined, value: unknown): value is number {
  return field?.kind === 'int64' && Number.isSafeInteger(value);
}

function fillInDefaults(unchecked: UncheckedOperation<RowType>, dialect: Dialect): void {
  for (const { name, kind, min, isAlwaysSet, defaultValue } of layoutOf(unchecked.type)
    .clientFields) {
    if (!isAlwaysSet || unchecked[name] !== undefined) continue;
    if (defaultValue === undefined)
      reject(
        name,
        min === undefined && kind === 'int64'
          ? 'is required; set it, even if it is 0'
          : 'is required; set it',
        dialect,
      );
    unchecked[name] = defaultValue;
  }
}

function checkField(field: Field | undefined, value: unknown): string | undefined {
  switch (field?.kind) {
    case undefined:
    case 'text':
      return 'is not a field of this operation; omit it';
    case 'int64':
      return checkInt64(value, field.min);
    case 'duration':
      return checkDuration(value);
    case 'boolean':
      return typeof value === 'boolean' ? undefined : `expected a boolean, got ${typeName(value)}`;
  }
}

function checkInt64(value: unknown, min?: bigint): string | undefined {
  if (typeof value === 'number') {
    return `${value} is not a safe integer; use a whole number, or a bigint beyond 2^53`;
  }
  if (typeof value !== 'bigint') return `expected a bigint or an integer, got ${typeName(value)}`;
  if (min !== undefined && value < min) return `${value} is not valid; use at least ${min}`;
  if (BigInt.asIntN(64, value) === value) return undefined;
  return `${value} is outside int64; use ${INT64_MIN} to ${INT64_MAX}`;
}

function checkDuration(ms: unknown): string | undefined {
  if (typeof ms !== 'number') return `expected a number of milliseconds, got ${typeName(ms)}`;
  if (Number.isInteger(ms) && ms >= 1 && ms <= TTL_MS_MAX) return undefined;
  return `${ms} ms is not valid; use whole milliseconds from 1 ms to 100 years`;
}

function checkOrder(
  unchecked: UncheckedOperation<RowType>,
  fields: { readonly low: Field; readonly high: Field },
  { nameOf, error }: Dialect,
): void {
  const low = unchecked[fields.low.name];
  const high = unchecked[fields.high.name];
  if (typeof low !== 'bigint' || typeof high !== 'bigint' || low <= high) return;
  const [first, second] = [nameOf(fields.low.name), nameOf(fields.high.name)];
  throw error(
    `${first}: ${low} is greater than ${second} (${high}); lower ${first} or raise ${second}`,
  );
}
