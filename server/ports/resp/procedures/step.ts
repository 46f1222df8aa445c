// A procedure of the Redis port is a sequence of steps from one connection. Its output has the
// outcomes of the first steps. Both are encoded as RESP arrays of strings.
import { Buffer } from 'node:buffer';
import { copyBytes, copyLatin1 } from '../../../../common/counters/copy.ts';
import { encodingOf, type Payload } from '../../../../common/counters/procedures.ts';
import { DATABASES } from '../../../../common/counters/rows.ts';
import type { Grant } from '../../access/identity.ts';
import { NONE } from '../../resources/short-list.ts';
import { ProtocolError } from '../protocol/errors.ts';
import type { Protocol, Reply } from '../protocol/reply.ts';
import { ASTERISK, DOLLAR, RequestParser, type RequestLimits } from '../protocol/request-parser.ts';
import type { Request } from '../protocol/request.ts';

/** One command or one transaction, which the leader evaluates atomically. */
export type Step = {
  /** Who has sent it. The leader checks the commands of its scripts. */
  readonly caller: Omit<Grant, 'keyspace'>;
  /** The `modeOf` each request. HELLO and SELECT can change it within a transaction. */
  readonly modes: string;
  readonly requests: readonly Request[];
  /** Each watched key, followed by its version. */
  readonly watched: readonly string[];
  /** The scripts that the step uses and that its member can supply. */
  readonly digests: readonly string[];
  /** The scripts that its member supplies, because the leader lacked one. */
  readonly sources: readonly string[];
};

/** In database 0, a mode is the digit of its protocol. Each later database has the next two characters. */
const FIRST_MODE = 0x32;

/** Returns one character for the protocol and the database of a request. */
export function modeOf(protocol: Protocol, database: number): string {
  return String.fromCharCode(FIRST_MODE + 2 * database + protocol - 2);
}

export function protocolAt(modes: string, at: number): Protocol {
  return ((modes.charCodeAt(at) - FIRST_MODE) & 1) === 0 ? 2 : 3;
}

export function databaseAt(modes: string, at: number): number {
  return ((modes.charCodeAt(at) - FIRST_MODE) >> 1) & (DATABASES - 1);
}

const STATUSES = [
  'done', // There is one reply for each request.
  'changed', // A watched key has changed.
  'aborted', // The step has exceeded a limit. The only reply is the message.
  'needsScripts', // The leader lacks one of the digests.
  'omitted', // As `done`, without the replies; see `abridged`.
] as const;
const STATUS_BY_WORD = new Map(STATUSES.map((status) => [status.toLowerCase(), status]));

/** Only `done` and `omitted` have an effect. */
export type Outcome = {
  readonly status: (typeof STATUSES)[number];
  /** The label of a command that was rejected because only Valkey supports it, or ''. */
  readonly unsupported: string;
  /** With `done` and `aborted`, blames may follow the replies. */
  readonly replies: readonly Reply[];
};

/**
 * Says that a request has aborted its transaction, or is a script in which a limit has denied a command.
 * `key` is the `compactKey` of the denied key, and empty for an abort. It keeps the blames of the
 * largest transaction within `LIMITS`.
 */
export type Blame = { readonly index: number; readonly key: string };

export function encodeBlame({ index, key }: Blame): string {
  return `${index} ${key}`;
}

/** @param requests - the number of requests of the step. */
export function blamesOf({ status, replies }: Outcome, requests: number): Blame[] {
  const from = status === 'done' ? requests : 1;
  if (replies.length <= from) return NONE;
  return replies.slice(from).map((text) => {
    const space = text.indexOf(' ');
    return { index: Number(text.slice(0, space)), key: text.slice(space + 1) };
  });
}

/** In the header of a step, the watched keys follow the modes, three counts and the caller. */
const WATCHED_AT = 6;

/** Above what a connection can cause: 1 MiB of requests, with watched keys and scripts. */
const LIMITS: RequestLimits = { argumentsMax: 32_768, bytesMax: 4 << 20 };

/** The size of a length with its type byte and its line ends. */
const FRAMING_BYTES_MAX = 16;
const CRLF = 0x0d0a;
const CRLF_BYTES = 2;
const KEPT_BUFFER = Buffer.allocUnsafeSlow(16_384);

/** Waiting steps may keep this much of the input in memory, besides their own size. */
const EXTRA_INPUT_BYTES_MAX = 1_024;

/** A procedure at the member of its connection. */
class LocalProcedure {
  readonly steps: readonly Step[];
  readonly length: number;

  constructor(steps: readonly Step[], length: number) {
    this.steps = steps;
    this.length = length;
  }

  encode(): Uint8Array {
    const writer = new StepWriter();
    for (const step of this.steps) writer.step(step);
    return writer.finish();
  }
}

/** Encodes the steps only if their requests refer to much more input, which no limit would count. */
export function payloadOf(steps: readonly Step[]): Payload {
  let length = 0;
  let inputBytes = 0;
  let input: Uint8Array | undefined;
  for (const step of steps) {
    length += sizeOf(step);
    for (const { bytes } of step.requests)
      if (bytes !== input) inputBytes += (input = bytes).length;
  }
  const payload = new LocalProcedure(steps, length);
  return inputBytes > length + EXTRA_INPUT_BYTES_MAX ? payload.encode() : payload;
}

/** The iteration throws a CommandError or a ProtocolError at a malformed step. */
export function stepsOf(procedure: Payload): Iterable<Step> {
  return procedure instanceof LocalProcedure
    ? procedure.steps
    : decodedSteps(encodingOf(procedure));
}

function* decodedSteps(bytes: Uint8Array): Generator<Step> {
  for (const reader = new StepReader(bytes); !reader.isAtEnd;) yield reader.step();
}

/** Encodes a procedure or an output. All share one buffer, so only one may be in progress. */
export class StepWriter {
  length = 0;
  #bytes = KEPT_BUFFER;

  /** The requests must come from a parser, so that their bytes are already arrays. */
  step({ caller, modes, requests, watched, digests, sources }: Step): this {
    this.#header(ASTERISK, WATCHED_AT + watched.length + digests.length + sources.length);
    this.#bulk(modes).#bulk(String(requests.length)).#bulk(String(watched.length));
    this.#bulk(String(digests.length)).#bulk(caller.user).#bulk(caller.access);
    this.#bulks(watched).#bulks(digests).#bulks(sources);
    for (const request of requests) {
      const from = request.startOf(0);
      const to = request.endOf(request.length - 1);
      this.#header(ASTERISK, request.length).#header(DOLLAR, request.sizeOf(0), to - from);
      this.length = copyBytes(this.#bytes, this.length, request.bytes, from, to);
      this.#line('');
    }
    return this;
  }

  outcome({ status, unsupported, replies }: Outcome): this {
    return this.#header(ASTERISK, 2 + replies.length)
      .#bulk(status)
      .#bulk(unsupported)
      .#bulks(replies);
  }

  finish(): Buffer {
    const copy = Buffer.allocUnsafe(this.length);
    copyBytes(copy, 0, this.#bytes, 0, this.length);
    return copy;
  }

  #bulks(texts: readonly string[]): this {
    for (const text of texts) this.#bulk(text);
    return this;
  }

  #bulk(text: string): this {
    return this.#header(DOLLAR, text.length, text.length).#line(text);
  }

  /** Also makes room for what follows. */
  #header(type: number, count: number, followingBytes = 0): this {
    const size = this.length + FRAMING_BYTES_MAX + followingBytes;
    if (size > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], this.length + size);
    this.#bytes[this.length++] = type;
    return this.#line(String(count));
  }

  #line(text: string): this {
    this.length = this.#bytes.writeUint16BE(CRLF, copyLatin1(this.#bytes, this.length, text));
    return this;
  }
}

/** Decodes a procedure or an output. Its methods throw a CommandError or a ProtocolError if that is malformed. */
export class StepReader {
  readonly #parser = new RequestParser();

  constructor(bytes: Uint8Array) {
    const isBuffer = Buffer.isBuffer(bytes);
    this.#parser.push(isBuffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  }

  get isAtEnd(): boolean {
    return this.#parser.isEmpty;
  }

  /** The requests refer to the reader's bytes. */
  step(): Step {
    const header = this.#array();
    const digestsAt = WATCHED_AT + countAt(header, 2);
    const sourcesAt = digestsAt + countAt(header, 3);
    const requests = new Array<Request>(countAt(header, 1));
    for (let at = 0; at < requests.length; at++) requests[at] = this.#array();
    const access = header.word(5) === 'readwrite' ? 'ReadWrite' : 'ReadOnly';
    return {
      caller: { user: header.text(4), access },
      modes: header.text(0),
      requests,
      watched: header.texts(WATCHED_AT, digestsAt),
      digests: header.texts(digestsAt, sourcesAt, 'word'),
      sources: header.texts(sourcesAt),
    };
  }

  outcome(): Outcome {
    const fields = this.#array();
    const status = STATUS_BY_WORD.get(fields.word(0));
    if (status === undefined) throw new ProtocolError('an outcome has an unknown status');
    return { status, unsupported: fields.text(1), replies: fields.texts(2) };
  }

  #array(): Request {
    const next = this.#parser.next(LIMITS);
    if (next === undefined || next.length === 0) throw new ProtocolError('an array is incomplete');
    return next;
  }
}

/** Every member would write a larger output to its disk, only for the rare case of a resend. */
const LOGGED_BYTES_MAX = 32 * 1_024;
const SHORT_REPLIES_BYTES_MAX = 128;

/** Returns a large output without its long replies, or undefined for a small one. */
export function abridged(output: Uint8Array): Uint8Array | undefined {
  if (output.length <= LOGGED_BYTES_MAX) return undefined;
  const writer = new StepWriter();
  for (const reader = new StepReader(output); !reader.isAtEnd;) {
    const outcome = reader.outcome();
    const isKept = outcome.status !== 'done' || areShort(outcome.replies);
    writer.outcome(isKept ? outcome : { ...outcome, status: 'omitted', replies: [] });
  }
  return writer.finish();
}

/** Ignores blames, which start with a digit, so that a long key does not cost the caller its reply. */
function areShort(replies: readonly Reply[]): boolean {
  return replies.filter((reply) => !/^\d/.test(reply)).join('').length <= SHORT_REPLIES_BYTES_MAX;
}

/** Returns the number of bytes that `StepWriter.step` writes. */
function sizeOf({ caller, modes, requests, watched, digests, sources }: Step): number {
  let size = headerSize(WATCHED_AT + watched.length + digests.length + sources.length);
  size += bulkSize(modes.length) + bulkSize(caller.user.length) + bulkSize(caller.access.length);
  size += countSize(requests) + countSize(watched) + countSize(digests);
  size += bulksSize(watched) + bulksSize(digests) + bulksSize(sources);
  for (const request of requests) {
    size += headerSize(request.length) + headerSize(request.sizeOf(0));
    size += request.endOf(request.length - 1) - request.startOf(0) + CRLF_BYTES;
  }
  return size;
}

const digitsOf = (count: number): number => (count < 10 ? 1 : String(count).length);
const headerSize = (count: number): number => 1 + digitsOf(count) + CRLF_BYTES;
const bulkSize = (length: number): number => headerSize(length) + length + CRLF_BYTES;
const countSize = (list: readonly unknown[]): number => bulkSize(digitsOf(list.length));
const addBulk = (size: number, { length }: string): number => size + bulkSize(length);
const bulksSize = (texts: readonly string[]): number => texts.reduce(addBulk, 0);

function countAt(header: Request, index: number): number {
  const count = header.integer(index);
  if (typeof count === 'number' && count <= LIMITS.argumentsMax) return count;
  throw new ProtocolError('a step has no valid header');
}
