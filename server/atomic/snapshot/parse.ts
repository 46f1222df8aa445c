import { INT64_MAX, INT64_MIN } from '../../../common/counters/operation.ts';
import { readWord } from '../../../common/counters/words.ts';
import { KEYSPACES_MAX } from '../../../common/model/keyspace.ts';
import { WORD_BYTES, recordEnd } from '../state/table/record.ts';
import type { SessionImage } from '../state/retries/session.ts';
import { TABLE_NAMES, type PerTable } from '../state/table/tables.ts';
import {
  decodeBlock,
  decodeHeader,
  decodeKeyspace,
  decodeSession,
  END_BLOCK,
  HEADER_BLOCK,
  KEYSPACE_BLOCK,
  RECORDS_BLOCK_BYTES,
  SESSION_BLOCK,
  TABLE_BLOCKS,
  SnapshotFormatError,
  type KeyspaceHeader,
  type SnapshotHeader,
} from './format.ts';
import type { TurnBudget } from '../turn-budget.ts';

/** The chunks of a file, in order. A chunk is valid only until the next one is requested. */
export type FileChunks = AsyncIterable<Uint8Array>;

/** Receives records. `words` is valid only during the call. */
export type RecordSink = { readonly size: number; set(words: Int32Array, at: number): void };
export type SessionSink = { restore(session: SessionImage): void };

/** Receives the content of one keyspace. */
export type KeyspaceSink = PerTable<RecordSink> & { readonly sessions: SessionSink };

/** Receives the content of a snapshot file. */
export type SnapshotSink = {
  addKeyspace(header: KeyspaceHeader): KeyspaceSink;
  /** Returns the state hash of everything that was received. */
  hash(): bigint;
};

/**
 * Passes the content of a snapshot file in this server's format to the sink that `createSink`
 * returns for its header, and compares the resulting hash with the one in the header.
 *
 * @throws SnapshotFormatError if the file is corrupt or incomplete.
 */
export async function parseSnapshot<Sink extends SnapshotSink>(
  chunks: FileChunks,
  budget: TurnBudget,
  createSink: (header: SnapshotHeader) => Sink,
): Promise<Sink> {
  const parser = new BlockParser(createSink);
  let buffer = new Uint8Array(0);
  let rest = buffer;
  for await (const chunk of chunks) {
    const length = rest.length + chunk.length;
    if (length > buffer.length) buffer = new Uint8Array(2 * length);
    buffer.set(rest);
    buffer.set(chunk, rest.length);
    rest = buffer.subarray(0, length);
    for (let block = decodeBlock(rest); block !== undefined; block = decodeBlock(rest)) {
      parser.add(block.type, block.payload);
      rest = rest.subarray(block.length);
      if (budget.spent) await budget.pause();
    }
  }
  if (rest.length > 0) throw new SnapshotFormatError('the file ends within a block');
  return parser.finish();
}

/**
 * Reads the text format of braft's example: one line `<id> <value>` per counter.
 *
 * @throws SnapshotFormatError on an invalid line.
 */
export async function parseBraftText(
  chunks: FileChunks,
  budget: TurnBudget,
  onCounter: (id: bigint, value: bigint) => void,
): Promise<void> {
  // Latin-1 decodes any byte, so invalid input is reported together with its line.
  const decoder = new TextDecoder('latin1');
  let rest = '';
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk)).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) onCounter(...parseLine(line));
    if (budget.spent) await budget.pause();
  }
  if (rest !== '') onCounter(...parseLine(rest));
}

/** Decodes blocks and checks their order. It keeps no reference to a payload. */
class BlockParser<Sink extends SnapshotSink> {
  readonly #createSink: (header: SnapshotHeader) => Sink;
  #started: { readonly header: SnapshotHeader; readonly sink: Sink } | undefined;
  #keyspace: { readonly header: KeyspaceHeader; readonly sink: KeyspaceSink } | undefined;
  #keyspaces = 0;
  #ended = false;

  constructor(createSink: (header: SnapshotHeader) => Sink) {
    this.#createSink = createSink;
  }

  add(type: number, payload: Uint8Array): void {
    if (this.#ended) throw new SnapshotFormatError('there are blocks after the end block');
    if (type === HEADER_BLOCK) {
      if (this.#started !== undefined) throw new SnapshotFormatError('there is a second header');
      const header = decodeHeader(payload);
      this.#started = { header, sink: this.#createSink(header) };
      return;
    }
    if (this.#started === undefined) throw new SnapshotFormatError('the header is missing');
    if (type === END_BLOCK) this.#ended = true;
    else if (type === KEYSPACE_BLOCK) this.#startKeyspace(this.#started.sink, payload);
    else if (this.#keyspace !== undefined) restoreBlock(this.#keyspace.sink, type, payload);
    else throw new SnapshotFormatError(`a block of type ${type} is outside of a keyspace`);
  }

  finish(): Sink {
    if (this.#started === undefined || !this.#ended) {
      throw new SnapshotFormatError('the file is truncated');
    }
    const { header, sink } = this.#started;
    this.#checkKeyspace();
    if (sink.hash() !== header.hash) {
      throw new SnapshotFormatError('the content does not match the hash in the header');
    }
    return sink;
  }

  #startKeyspace(sink: Sink, payload: Uint8Array): void {
    this.#checkKeyspace();
    const header = decodeKeyspace(payload);
    if (header.name <= (this.#keyspace?.header.name ?? '')) {
      throw new SnapshotFormatError('a keyspace is duplicated or out of order');
    }
    if (++this.#keyspaces > KEYSPACES_MAX) {
      throw new SnapshotFormatError(`there are more than ${KEYSPACES_MAX} keyspaces`);
    }
    this.#keyspace = { header, sink: sink.addKeyspace(header) };
  }

  /** Checks a keyspace that has ended, before the next one can preallocate memory. */
  #checkKeyspace(): void {
    if (this.#keyspace === undefined) return;
    const { header, sink } = this.#keyspace;
    if (sink.counters.size === header.counters) return;
    throw new SnapshotFormatError(
      `the keyspace ${header.name} has ${sink.counters.size} counters instead of ${header.counters}`,
    );
  }
}

function restoreBlock(sink: KeyspaceSink, type: number, payload: Uint8Array): void {
  const table = TABLE_NAMES.find((name) => TABLE_BLOCKS[name] === type);
  if (table !== undefined) storeRecords(sink[table], payload);
  else if (type === SESSION_BLOCK) sink.sessions.restore(decodeSession(payload));
  else throw new SnapshotFormatError(`a block has the unknown type ${type}`);
}

/** Holds the words of any block that this server writes, so that loading leaves little garbage. */
const blockWords = new Int32Array((2 * RECORDS_BLOCK_BYTES) / WORD_BYTES);

function storeRecords(table: RecordSink, payload: Uint8Array): void {
  const length = Math.ceil(payload.length / WORD_BYTES);
  const words =
    length <= blockWords.length ? blockWords.subarray(0, length) : new Int32Array(length);
  for (let at = 0; at < words.length; at++) words[at] = readWord(payload, at * WORD_BYTES);
  for (let at = 0; at < words.length; at = recordEnd(words, at)) {
    if (recordEnd(words, at) * WORD_BYTES > payload.length) {
      throw new SnapshotFormatError('a record is truncated');
    }
    table.set(words, at);
  }
}

function parseLine(line: string): [id: bigint, value: bigint] {
  const match = /^(-?\d{1,19}) (-?\d{1,19})\r?$/.exec(line);
  const [, id, value] = match ?? [];
  if (id === undefined || value === undefined) {
    throw new SnapshotFormatError(
      `invalid snapshot line "${line.slice(0, 60)}": expected "<id> <value>"`,
    );
  }
  return [int64(id), int64(value)];
}

function int64(text: string): bigint {
  const value = BigInt(text);
  if (value < INT64_MIN || value > INT64_MAX) {
    throw new SnapshotFormatError(`${text} is outside int64`);
  }
  return value;
}
