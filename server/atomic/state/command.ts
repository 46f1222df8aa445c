import {
  COMPARE_EXCHANGE,
  EXCHANGE,
  GET,
  isWriteKind,
  type OperationKind,
  type WriteKind,
} from '../../../proto/model/operation-kind.ts';
import {
  CompareExchangeRequest,
  ExchangeRequest,
  GetRequest,
} from '../../../proto/gen/example/atomic.ts';
import { INT64_BYTES, readSafeInteger, readWord, writeSafeInteger, writeWord } from './int64.ts';
import type { SessionLimits } from '../limits.ts';
import type { WriteId } from './write-id.ts';
import { messageOf } from '../../../proto/model/error.ts';

// Command types, the first byte of a log entry's data. An entry in braft's format starts with its
// `OperationKind` (1 to 3) instead. Never reuse a number.
const BATCH = 16;
const REGISTER_SESSION = 17;
const CHECKPOINT = 18;
const VERDICT = 19;

const BATCH_HEADER_BYTES = 5;
const SECTION_HEADER_BYTES = 5;
const WRITE_ID_BYTES = 24;
const HAS_WRITE_ID = 1;
const COLUMNS_BYTES_PER_OPERATION = 1 + 3 * INT64_BYTES;

/** One client's batch of writes, in the columns of the wire format. */
export type WriteColumns = {
  /** One `WriteKind` per operation. */
  readonly kinds: Uint8Array;
  readonly ids: Uint8Array;
  readonly expectedValues: Uint8Array;
  readonly newValues: Uint8Array;
  /** Present for exactly-once writes. */
  readonly writeId?: WriteId | undefined;
};

/** One client's writes within a batch entry, as byte offsets of its columns in `data`. */
export type Section = {
  readonly data: Uint8Array;
  readonly count: number;
  readonly kindsAt: number;
  readonly idsAt: number;
  readonly expectedAt: number;
  readonly newAt: number;
  readonly writeId: WriteId | undefined;
};

/**
 * The decoded data of a log entry. The sections of a batch refer to the data without copying it.
 */
export type Command =
  | { readonly type: 'get'; readonly id: bigint }
  | { readonly type: 'exchange'; readonly id: bigint; readonly value: bigint }
  | {
      readonly type: 'compareExchange';
      readonly id: bigint;
      readonly expectedValue: bigint;
      readonly newValue: bigint;
    }
  | { readonly type: 'batch'; readonly sections: readonly Section[] }
  | { readonly type: 'registerSession'; readonly limits: SessionLimits }
  | { readonly type: 'checkpoint' }
  | { readonly type: 'verdict'; readonly index: number; readonly hash: bigint };

/** The data is not a valid command: it is corrupt or was written by another program or version. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
}

/** Returns the encoded size in bytes of a section with `operations` writes. */
export function sectionBytes(operations: number, writeId: WriteId | undefined): number {
  const id = writeId === undefined ? 0 : WRITE_ID_BYTES;
  return SECTION_HEADER_BYTES + id + operations * COLUMNS_BYTES_PER_OPERATION;
}

/** Encodes the writes of several clients, in the given order, as the data of one entry. */
export function encodeBatch(sections: readonly WriteColumns[]): Uint8Array {
  let bytes = BATCH_HEADER_BYTES;
  for (const { kinds, writeId } of sections) bytes += sectionBytes(kinds.length, writeId);
  const data = new Uint8Array(bytes);
  data[0] = BATCH;
  writeWord(data, 1, sections.length);
  let at = BATCH_HEADER_BYTES;
  for (const section of sections) at = encodeSection(data, at, section);
  return data;
}

export function encodeRegisterSession(limits: SessionLimits): Uint8Array {
  const data = new Uint8Array(9);
  const view = new DataView(data.buffer);
  data[0] = REGISTER_SESSION;
  view.setUint32(1, limits.sessionsMax, true);
  view.setUint32(5, limits.resultsMax, true);
  return data;
}

/** Encodes a checkpoint, at which every member records its state hash. */
export function encodeCheckpoint(): Uint8Array {
  return Uint8Array.of(CHECKPOINT);
}

/**
 * Encodes a verdict: the hash that a majority of the voters recorded at the checkpoint at `index`.
 */
export function encodeVerdict(index: number, hash: bigint): Uint8Array {
  const data = new Uint8Array(17);
  const view = new DataView(data.buffer);
  data[0] = VERDICT;
  writeSafeInteger(view, 1, index);
  view.setBigUint64(9, hash, true);
  return data;
}

/** @throws CommandError if the command type is unknown or the data is malformed. */
export function decodeCommand(data: Uint8Array): Command {
  switch (data[0]) {
    case GET:
    case EXCHANGE:
    case COMPARE_EXCHANGE:
      return decodeBraftCommand(data[0], data.subarray(1));
    case BATCH:
      return { type: 'batch', sections: decodeSections(data) };
    case REGISTER_SESSION:
      return { type: 'registerSession', limits: decodeLimits(data) };
    case CHECKPOINT:
      requireLength(data, 1);
      return { type: 'checkpoint' };
    case VERDICT:
      return decodeVerdict(data);
    default:
      throw new CommandError(
        `the operation ${data[0] ?? 'of an empty entry'} is unknown: ` +
          'a newer version wrote it; run at least that version',
      );
  }
}

/**
 * Returns the offset of a batch's first ID without validating the batch, or undefined for other
 * commands.
 */
export function firstIdAt(data: Uint8Array): number | undefined {
  if (data[0] !== BATCH) return undefined;
  const writeId = data[BATCH_HEADER_BYTES + 4] === HAS_WRITE_ID ? WRITE_ID_BYTES : 0;
  return BATCH_HEADER_BYTES + SECTION_HEADER_BYTES + writeId + readWord(data, BATCH_HEADER_BYTES);
}

/** Returns the kind of a section's operation at position `at`. */
export function writeKindAt({ data, kindsAt }: Section, at: number): WriteKind {
  // `decodeSection` has validated every kind.
  return data[kindsAt + at] as WriteKind;
}

function encodeSection(data: Uint8Array, start: number, section: WriteColumns): number {
  const { kinds, ids, expectedValues, newValues, writeId } = section;
  writeWord(data, start, kinds.length);
  let at = start + SECTION_HEADER_BYTES;
  if (writeId !== undefined) {
    const view = new DataView(data.buffer);
    data[start + 4] = HAS_WRITE_ID;
    writeSafeInteger(view, at, writeId.sessionId);
    writeSafeInteger(view, at + 8, writeId.sequence);
    writeSafeInteger(view, at + 16, writeId.lowestPending);
    at += WRITE_ID_BYTES;
  }
  for (const column of [kinds, ids, expectedValues, newValues]) {
    data.set(column, at);
    at += column.length;
  }
  return at;
}

function decodeBraftCommand(operation: OperationKind, message: Uint8Array): Command {
  try {
    switch (operation) {
      case GET:
        return { type: 'get', id: required(GetRequest.decode(message).id) };
      case EXCHANGE: {
        const { id, value } = ExchangeRequest.decode(message);
        return { type: 'exchange', id: required(id), value: required(value) };
      }
      case COMPARE_EXCHANGE: {
        const { id, expectedValue, newValue } = CompareExchangeRequest.decode(message);
        return {
          type: 'compareExchange',
          id: required(id),
          expectedValue: required(expectedValue),
          newValue: required(newValue),
        };
      }
    }
  } catch (error) {
    throw new CommandError(`the request of operation ${operation} is corrupt: ${messageOf(error)}`);
  }
}

function required(value: bigint | undefined): bigint {
  if (value === undefined) throw new CommandError('a required field is missing');
  return value;
}

function decodeSections(data: Uint8Array): Section[] {
  if (data.length < BATCH_HEADER_BYTES) throw new CommandError('a batch ends in its header');
  const count = readWord(data, 1) >>> 0;
  let sections: Section[] = [];
  let at = BATCH_HEADER_BYTES;
  for (let number = 0; number < count; number++) {
    const section = decodeSection(data, at);
    // Most batches have one section, and a push onto an empty array would allocate 17 slots.
    if (number === 0) sections = [section];
    else sections.push(section);
    at = section.newAt + section.count * INT64_BYTES;
  }
  requireLength(data, at);
  return sections;
}

function decodeSection(data: Uint8Array, start: number): Section {
  if (start + SECTION_HEADER_BYTES > data.length) {
    throw new CommandError('a batch ends in the header of a section');
  }
  const count = readWord(data, start) >>> 0;
  const flags = data[start + 4] ?? 0;
  if (flags > HAS_WRITE_ID)
    throw new CommandError(`a section of the log entry has unknown flags ${flags}`);
  const identified = flags === HAS_WRITE_ID;
  const kindsAt = start + SECTION_HEADER_BYTES + (identified ? WRITE_ID_BYTES : 0);
  if (kindsAt + count * COLUMNS_BYTES_PER_OPERATION > data.length) {
    throw new CommandError('a batch ends within a section');
  }
  for (let at = kindsAt; at < kindsAt + count; at++) {
    const kind = data[at] ?? 0;
    if (!isWriteKind(kind)) {
      throw new CommandError(`a batch holds a write of unknown kind ${kind}`);
    }
  }
  const idsAt = kindsAt + count;
  const expectedAt = idsAt + count * INT64_BYTES;
  const newAt = expectedAt + count * INT64_BYTES;
  const writeId = identified ? decodeWriteId(data, start + SECTION_HEADER_BYTES) : undefined;
  return { data, count, kindsAt, idsAt, expectedAt, newAt, writeId };
}

function decodeWriteId(data: Uint8Array, at: number): WriteId {
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  return {
    sessionId: safeInteger(view, at),
    sequence: safeInteger(view, at + 8),
    lowestPending: safeInteger(view, at + 16),
  };
}

function decodeLimits(data: Uint8Array): SessionLimits {
  requireLength(data, 9);
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  return { sessionsMax: view.getUint32(1, true), resultsMax: view.getUint32(5, true) };
}

function decodeVerdict(data: Uint8Array): Command {
  requireLength(data, 17);
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  return { type: 'verdict', index: safeInteger(view, 1), hash: view.getBigUint64(9, true) };
}

function safeInteger(view: DataView, at: number): number {
  const value = readSafeInteger(view, at);
  if (value === undefined) throw new CommandError('a number is above 2^53');
  return value;
}

function requireLength(data: Uint8Array, bytes: number): void {
  if (data.length === bytes) return;
  throw new CommandError(`operation ${String(data[0])}: ${data.length} bytes instead of ${bytes}`);
}
