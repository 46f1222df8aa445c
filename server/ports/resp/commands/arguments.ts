// Error messages that have no remedy are those of Valkey, because applications match them.
import { Buffer, isUtf8 } from 'node:buffer';
import { NAME_BYTES_MAX, canonicalKey } from '../../../../proto/counters/operation.ts';
import type { Request } from '../protocol/request-parser.ts';
import { CommandError, LimitError } from './command.ts';

const NON_ASCII = /[\x80-\xff]/;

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

/** Converts a key to the name of a counter. */
export function keyOf(bytes: string): string {
  if (bytes.length === 0 || bytes.length > NAME_BYTES_MAX) {
    throw new LimitError(
      `ERR the key has ${bytes.length} bytes; use 1 to ${NAME_BYTES_MAX}, or a hash of a longer key`,
    );
  }
  if (!NON_ASCII.test(bytes)) return bytes;
  const buffer = Buffer.from(bytes, 'latin1');
  if (isUtf8(buffer)) return buffer.toString();
  throw new LimitError('ERR the key is not valid UTF-8; encode binary keys as hex or Base64');
}

/** Returns the key of a command whose first argument is its only key. */
export function firstKey(request: Request): string {
  return keyOf(argument(request, 1));
}
