// Requests of the Redis serialization protocol: https://redis.io/docs/latest/develop/reference/protocol-spec/
//
// The npm parsers are made for replies and lack inline commands and size limits.
import { Buffer } from 'node:buffer';
import { ProtocolError } from './errors.ts';
import { splitInline } from './inline.ts';
import { bulks } from './reply.ts';
import { ARGUMENT_OVERHEAD_BYTES, Request, naturalAt } from './request.ts';

export type RequestLimits = {
  /** Number of arguments, including the command's name. */
  readonly argumentsMax: number;
  /** Total size of the arguments. */
  readonly bytesMax: number;
};

/** The limits of a command of an authenticated client, or of a script. */
export const REQUEST_LIMITS: RequestLimits = { argumentsMax: 16_384, bytesMax: 1 << 20 };

const INLINE_BYTES_MAX = 64 * 1024;
/** A type byte, a sign, 19 digits and CRLF. */
const HEADER_BYTES_MAX = 23;
export const ASTERISK = 0x2a;
export const DOLLAR = 0x24;
const MINUS = 0x2d;
const CR = 0x0d;
const LF = 0x0a;
/** A header may announce many arguments that never arrive. */
const PREALLOCATED_ARGUMENTS_MAX = 16;
const CRLF_BYTES = 2;
const NO_INPUT = Buffer.alloc(0);
/** Never modified, because each request gets a new array. */
const NO_BOUNDS: number[] = [];

/**
 * Splits a byte stream into requests: arrays of bulk strings, or inline commands. A request refers to
 * the input, which the parser therefore never overwrites.
 */
export class RequestParser {
  #input: Buffer = NO_INPUT;
  /** Offsets of the current request, of the next byte to read and of the end of the input. */
  #start = 0;
  #at = 0;
  #end = 0;
  // The array that is being read.
  #bounds = NO_BOUNDS;
  #read = 0;
  #missing = 0;
  #bytes = 0;

  /** Whether all input has been returned as requests. */
  get isEmpty(): boolean {
    return this.#start === this.#end;
  }

  /** An estimate of the memory of the input that has not been returned. */
  get heldBytes(): number {
    return this.#input.length + (this.#bounds.length / 2) * ARGUMENT_OVERHEAD_BYTES;
  }

  push(chunk: Buffer): void {
    if (this.isEmpty) {
      this.#input = chunk;
    } else {
      if (this.#end + chunk.length > this.#input.length) this.#grow(chunk.length);
      this.#input.set(chunk, this.#end);
    }
    this.#end += chunk.length;
  }

  /**
   * Returns the next request, or undefined if that needs more input. An empty request is
   * returned too, so that the caller can limit its work on a long run of them.
   *
   * @throws ProtocolError if the input is malformed or exceeds a limit. The parser is then unusable.
   */
  next(limits: RequestLimits): Request | undefined {
    if (this.isEmpty) return undefined;
    const isArray = this.#input[this.#start] === ASTERISK;
    const request = isArray ? this.#readArray(limits) : this.#readInline(limits);
    if (request === undefined) return undefined;
    this.#start = this.#at;
    this.#bounds = NO_BOUNDS;
    if (this.#start < this.#end) return request;
    // An idle connection must not keep its last request in memory.
    this.#input = NO_INPUT;
    this.#start = this.#at = this.#end = 0;
    return request;
  }

  /** Leaves room for more, so that a request that arrives in many chunks is not copied for each. */
  #grow(addedBytes: number): void {
    const start = this.#start;
    const larger = Buffer.alloc(Math.ceil(1.5 * (this.#end - start)) + addedBytes);
    this.#input.copy(larger, 0, start, this.#end);
    this.#input = larger;
    this.#bounds = this.#bounds.map((at) => at - start);
    this.#start = 0;
    this.#at -= start;
    this.#end -= start;
  }

  #readArray(limits: RequestLimits): Request | undefined {
    if (this.#missing === 0) {
      const count = this.#readHeader('invalid multibulk length');
      if (count === undefined) return undefined;
      if (count > limits.argumentsMax) throw tooManyArguments(limits);
      this.#missing = Math.max(0, count);
      this.#bounds = new Array<number>(2 * Math.min(this.#missing, PREALLOCATED_ARGUMENTS_MAX));
      this.#read = this.#bytes = 0;
    }
    for (; this.#missing > 0; this.#missing--) if (!this.#readBulk(limits)) return undefined;
    return new Request(this.#input, this.#bounds);
  }

  #readBulk({ bytesMax }: RequestLimits): boolean {
    const headerAt = this.#at;
    if (headerAt === this.#end) return false;
    const type = this.#input[headerAt] ?? 0;
    if (type !== DOLLAR)
      throw new ProtocolError(`expected '$', got '${String.fromCharCode(type)}'`);
    const length = this.#readHeader('invalid bulk length');
    if (length === undefined) return false;
    if (length < 0) throw new ProtocolError('invalid bulk length');
    if (this.#bytes + length > bytesMax) {
      throw new ProtocolError(`invalid bulk length; a command may have at most ${bytesMax} bytes`);
    }
    const end = this.#at + length;
    if (end + CRLF_BYTES > this.#end) {
      this.#at = headerAt;
      return false;
    }
    if (!isLineEnd(this.#input, end)) throw new ProtocolError('invalid CRLF in request');
    this.#bounds[this.#read++] = this.#at;
    this.#bounds[this.#read++] = end;
    this.#bytes += length;
    this.#at = end + CRLF_BYTES;
    return true;
  }

  /** Reads a line with a type byte and an integer. It returns -1 for every negative one. */
  #readHeader(problem: string): number | undefined {
    const input = this.#input;
    const from = this.#at + 1;
    const limit = Math.min(this.#end - 1, this.#at + HEADER_BYTES_MAX);
    let end = from;
    while (end < limit && !isLineEnd(input, end)) end++;
    if (end - this.#at >= HEADER_BYTES_MAX) throw new ProtocolError(problem);
    if (end >= limit) return undefined;
    const isNegative = input[from] === MINUS;
    const value = naturalAt(input, isNegative ? from + 1 : from, end);
    if (value === undefined || (isNegative && value === 0)) throw new ProtocolError(problem);
    this.#at = end + CRLF_BYTES;
    return isNegative ? -1 : value;
  }

  #readInline(limits: RequestLimits): Request | undefined {
    const end = this.#input.indexOf(LF, this.#at);
    const length = (end === -1 ? this.#end : end) - this.#at;
    if (length > Math.min(INLINE_BYTES_MAX, limits.bytesMax)) {
      throw new ProtocolError('too big inline request');
    }
    if (end === -1) return undefined;
    const words = splitInline(this.#input.toString('latin1', this.#at, end));
    if (words.length > limits.argumentsMax) throw tooManyArguments(limits);
    this.#at = end + 1;
    return requestOf(words);
  }
}

/** Returns the request that consists of byte strings. */
export function requestOf(words: readonly string[]): Request {
  const parser = new RequestParser();
  parser.push(Buffer.from(bulks(words), 'latin1'));
  return parser.next({ argumentsMax: Infinity, bytesMax: Infinity }) ?? new Request(NO_INPUT, []);
}

function isLineEnd(input: Buffer, at: number): boolean {
  return input[at] === CR && input[at + 1] === LF;
}

function tooManyArguments({ argumentsMax }: RequestLimits): ProtocolError {
  return new ProtocolError(
    `invalid multibulk length; a command may have at most ${argumentsMax} arguments`,
  );
}
