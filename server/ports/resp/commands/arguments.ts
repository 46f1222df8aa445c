// Error messages that have no remedy are those of Valkey, because applications match them.
import { Buffer, isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { NAME_BYTES_MAX, canonicalKey } from '../../../../proto/counters/operation.ts';
import { utf8Bytes } from '../protocol/reply.ts';
import type { Dialect } from '../../../../proto/counters/validation.ts';
import type { Request } from '../protocol/request-parser.ts';
import { CommandError, LimitError } from './command.ts';

const NON_ASCII = /[\x80-\xff]/;
/** The part of an unusual key that stays readable, so that SCAN can match it. */
const ALIAS_PREFIX_BYTES = 128;

export function syntaxError(): CommandError {
  return new CommandError('ERR syntax error');
}

export function arityError(command: string): CommandError {
  return new CommandError(`ERR wrong number of arguments for '${command}' command`);
}

/** Returns the argument at `index`. A missing one is a syntax error. */
export function argument(request: Request, index: number): string {
  const text = request[index];
  if (text === undefined) throw syntaxError();
  return text;
}

/** Returns the int64 whose canonical decimal form is `text`, if there is one. */
export function parseInteger(text: string): bigint | undefined {
  const parsed = canonicalKey(text);
  return typeof parsed === 'bigint' ? parsed : undefined;
}

/** Parses an int64. `subject` names the argument in the error. */
export function integerOf(text: string, subject = 'value'): bigint {
  const value = parseInteger(text);
  if (value !== undefined) return value;
  throw new CommandError(`ERR ${subject} is not an integer or out of range`);
}

/** Parses an integer from `min` to `max`. */
export function integerBetween(text: string, min: number, max: number): number {
  const value = integerOf(text);
  if (value >= min && value <= max) return Number(value);
  throw new CommandError(`ERR value is out of range, value must between ${min} and ${max}`);
}

/** Parses a value to store. Redis accepts any text here. */
export function valueOf(text: string): bigint {
  const value = parseInteger(text);
  if (value !== undefined) return value;
  throw new LimitError(
    'ERR value is not an integer or out of range; this server stores only 64-bit integers in ' +
      'plain decimal form, so keep other values in Redis or Valkey',
  );
}

/** Converts a key to the name of a counter. A key that is not a valid name gets an alias. */
export function keyOf(bytes: string): string {
  const hasValidLength = bytes.length > 0 && bytes.length <= NAME_BYTES_MAX;
  if (hasValidLength && !NON_ASCII.test(bytes)) return bytes;
  const buffer = Buffer.from(bytes, 'latin1');
  if (hasValidLength && isUtf8(buffer)) return buffer.toString();
  // Each invalid sequence, including one that the cut creates, decodes to U+FFFD.
  const prefix = buffer.toString('utf8', 0, ALIAS_PREFIX_BYTES).replaceAll('\ufffd', '?');
  return `${prefix}#sha256:${hash('sha256', buffer)}`;
}

/** Returns a key of at most 512 bytes that names the same counter. */
export function compactKey(bytes: string): string {
  return bytes.length <= NAME_BYTES_MAX ? bytes : utf8Bytes(keyOf(bytes));
}

/** Returns the key of a command whose first argument is its only key. */
export function firstKey(request: Request): string {
  return keyOf(argument(request, 1));
}

/** Returns the dialect of a command, given the arguments whose names differ from their fields'. */
export function dialectOf(names: Readonly<Record<string, string>>): Dialect {
  return {
    nameOf: (field) => names[field] ?? field,
    error: (message) => new CommandError(`ERR ${message}`),
  };
}
