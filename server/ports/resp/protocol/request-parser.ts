// Requests of the Redis serialization protocol: https://redis.io/docs/latest/develop/reference/protocol-spec/
//
// The npm parsers are made for replies and lack inline commands and size limits.
import { splitInline } from './inline.ts';
import { ProtocolError } from './protocol-error.ts';

/**
 * A command's name and arguments. Like all text in server/ports/resp, they are byte strings: each
 * character is one byte, as in the `latin1` encoding.
 */
export type Request = readonly [string, ...string[]];

export type RequestLimits = {
  /** Number of arguments, including the command's name. */
  readonly argumentsMax: number;
  /** Total size of the arguments. */
  readonly bytesMax: number;
};

/** The limits of a command of an authenticated client, or of a script. */
export const REQUEST_LIMITS: RequestLimits = { argumentsMax: 16_384, bytesMax: 1 << 20 };

/** The memory that a parsed argument takes in addition to its content. */
export const ARGUMENT_OVERHEAD_BYTES = 32;

const INLINE_BYTES_MAX = 64 * 1024;
/** A type byte, a sign, 19 digits and CRLF. */
const HEADER_BYTES_MAX = 23;
const LENGTH = /^(?:0|-?[1-9]\d*)$/;
const CRLF = '\r\n';
const DIGIT_ZERO = 0x30;
/** Never modified, because each request gets a new array. */
const NO_ARGUMENTS: string[] = [];

/** Splits a byte stream into requests: arrays of bulk strings, or inline commands. */
export class RequestParser {
  #input = '';
  #at = 0;
  // The array that is being read.
  #arguments: string[] = [];
  #missing = 0;
  #bytes = 0;
  /** The length of the bulk string whose header has been read. */
  #bulkLength: number | undefined;

  /** Whether all input has been returned as requests. */
  get isEmpty(): boolean {
    return this.#at === this.#input.length && this.#missing === 0;
  }

  /** The number of arguments that have been read of an incomplete request. */
  get pendingArguments(): number {
    return this.#missing === 0 ? 0 : this.#arguments.length;
  }

  push(bytes: string): void {
    this.#input = (this.#at === 0 ? this.#input : this.#input.slice(this.#at)) + bytes;
    this.#at = 0;
  }

  /**
   * Returns the next request, or undefined if that needs more input. An empty request is
   * returned too, so that the caller can limit its work on a long run of them.
   *
   * @throws ProtocolError if the input is malformed or exceeds a limit. The parser is then unusable.
   */
  next(limits: RequestLimits): Request | 'empty' | undefined {
    if (!this.isEmpty) {
      const isArray = this.#missing > 0 || this.#input[this.#at] === '*';
      const words = isArray ? this.#readArray(limits) : this.#readInline(limits);
      return words === undefined || isRequest(words) ? words : 'empty';
    }
    // An idle connection must not keep its last request in memory.
    this.#input = '';
    this.#at = 0;
    this.#arguments = NO_ARGUMENTS;
    return undefined;
  }

  #readArray(limits: RequestLimits): string[] | undefined {
    if (this.#missing === 0) {
      const count = this.#readHeader('invalid multibulk length');
      if (count === undefined) return undefined;
      if (count > limits.argumentsMax) throw tooManyArguments(limits);
      this.#missing = Math.max(0, count);
      this.#arguments = [];
      this.#bytes = 0;
    }
    for (; this.#missing > 0; this.#missing--) {
      const argument = this.#readBulk(limits);
      if (argument === undefined) return undefined;
      this.#arguments.push(argument);
    }
    return this.#arguments;
  }

  #readBulk(limits: RequestLimits): string | undefined {
    this.#bulkLength ??= this.#readBulkHeader(limits);
    if (this.#bulkLength === undefined) return undefined;
    const start = this.#at;
    const end = start + this.#bulkLength;
    if (end + CRLF.length > this.#input.length) return undefined;
    if (!this.#input.startsWith(CRLF, end)) throw new ProtocolError('invalid CRLF in request');
    this.#at = end + CRLF.length;
    this.#bulkLength = undefined;
    return this.#input.slice(start, end);
  }

  #readBulkHeader({ bytesMax }: RequestLimits): number | undefined {
    const type = this.#input[this.#at];
    if (type === undefined) return undefined;
    if (type !== '$') throw new ProtocolError(`expected '$', got '${type}'`);
    const length = this.#readHeader('invalid bulk length');
    if (length === undefined) return undefined;
    if (length < 0) throw new ProtocolError('invalid bulk length');
    this.#bytes += length;
    if (this.#bytes <= bytesMax) return length;
    throw new ProtocolError(`invalid bulk length; a command may have at most ${bytesMax} bytes`);
  }

  /** Reads a line with a type byte and an integer. */
  #readHeader(problem: string): number | undefined {
    // Most counts and lengths have one digit, which needs no substring.
    const digit = this.#input.charCodeAt(this.#at + 1) - DIGIT_ZERO;
    if (digit >= 0 && digit <= 9 && this.#input.startsWith(CRLF, this.#at + 2)) {
      this.#at += 2 + CRLF.length;
      return digit;
    }
    const end = this.#input.indexOf(CRLF, this.#at);
    const length = (end === -1 ? this.#input.length : end) - this.#at;
    if (length >= HEADER_BYTES_MAX) throw new ProtocolError(problem);
    if (end === -1) return undefined;
    const digits = this.#input.slice(this.#at + 1, end);
    if (!LENGTH.test(digits)) throw new ProtocolError(problem);
    this.#at = end + CRLF.length;
    return Number(digits);
  }

  #readInline(limits: RequestLimits): string[] | undefined {
    const end = this.#input.indexOf('\n', this.#at);
    const length = (end === -1 ? this.#input.length : end) - this.#at;
    if (length > Math.min(INLINE_BYTES_MAX, limits.bytesMax)) {
      throw new ProtocolError('too big inline request');
    }
    if (end === -1) return undefined;
    const words = splitInline(this.#input.slice(this.#at, end));
    if (words.length > limits.argumentsMax) throw tooManyArguments(limits);
    this.#at = end + 1;
    return words;
  }
}

export function isRequest(words: readonly string[]): words is Request {
  return words.length > 0;
}

function tooManyArguments({ argumentsMax }: RequestLimits): ProtocolError {
  return new ProtocolError(
    `invalid multibulk length; a command may have at most ${argumentsMax} arguments`,
  );
}
