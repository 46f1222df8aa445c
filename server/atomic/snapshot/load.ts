import { INT64_MAX, INT64_MIN } from '../../../proto/counters/operation.ts';
import { readWord } from '../../../proto/counters/words.ts';
import { AtomicState } from '../state/atomic-state.ts';
import { KeyedHashing } from '../state/hashing.ts';
import { KeyTable } from '../state/key-table.ts';
import {
  ID_RECORD_WORDS,
  INT64_WORDS,
  WORD_BYTES,
  recordEnd,
  setHeader,
  setKey,
} from '../state/record.ts';
import {
  COUNTERS_BLOCK,
  COUNTER_BYTES,
  END_BLOCK,
  FORWARDER_BLOCK,
  HEADER_BLOCK,
  KEYS_BLOCK,
  RECORDS_BLOCK_BYTES,
  REQUESTS_BLOCK,
  SESSION_BLOCK,
  SnapshotFormatError,
  decodeBlock,
  decodeHeader,
  decodeSession,
  type SnapshotHeader,
} from './format.ts';
import type { TurnBudget } from '../turn-budget.ts';

/** The chunks of a file, in order. A chunk is valid only until the next one is requested. */
export type FileChunks = AsyncIterable<Uint8Array>;

// These cap the preallocation, so that a corrupt header cannot exhaust memory.
const CAPACITY_HINT_MAX = 1 << 24;
const WORDS_HINT_MAX = 1 << 27;

/**
 * Reads a snapshot file in this server's format.
 *
 * @throws SnapshotFormatError if the file is corrupt or incomplete.
 */
export async function loadSnapshot(chunks: FileChunks, budget: TurnBudget): Promise<AtomicState> {
  const loader = new SnapshotLoader();
  let buffer = new Uint8Array(0);
  let rest = buffer;
  for await (const chunk of chunks) {
    const length = rest.length + chunk.length;
    if (length > buffer.length) buffer = new Uint8Array(2 * length);
    buffer.set(rest);
    buffer.set(chunk, rest.length);
    rest = buffer.subarray(0, length);
    for (let block = decodeBlock(rest); block !== undefined; block = decodeBlock(rest)) {
      loader.add(block.type, block.payload);
      rest = rest.subarray(block.length);
      if (budget.spent) await budget.pause();
    }
  }
  if (rest.length > 0) throw new SnapshotFormatError('the file ends within a block');
  return loader.finish();
}

/**
 * Reads the text format of braft's example: one line `<id> <value>` per counter.
 *
 * @throws SnapshotFormatError on an invalid line.
 */
export async function loadBraftText(chunks: FileChunks, budget: TurnBudget): Promise<AtomicState> {
  const state = new AtomicState();
  // Latin-1 decodes any byte, so invalid input is reported together with its line.
  const decoder = new TextDecoder('latin1');
  let rest = '';
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk)).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) loadLine(state, line);
    if (budget.spent) await budget.pause();
  }
  if (rest !== '') loadLine(state, rest);
  return state;
}

/** Builds the state from blocks and checks their order. It keeps no reference to a payload. */
class SnapshotLoader {
  #state: AtomicState | undefined;
  #header: SnapshotHeader | undefined;
  #ended = false;

  add(type: number, payload: Uint8Array): void {
    if (this.#ended) throw new SnapshotFormatError('there are blocks after the end block');
    if (type === HEADER_BLOCK) {
      this.#start(payload);
      return;
    }
    const state = this.#state;
    if (state === undefined) throw new SnapshotFormatError('the header is missing');
    if (type === END_BLOCK) this.#ended = true;
    else if (state.formatVersion === 1) restoreVersion1(state, type, payload);
    else restoreVersion2(state, type, payload);
  }

  finish(): AtomicState {
    const state = this.#state;
    if (state === undefined || !this.#ended) throw new SnapshotFormatError('the file is truncated');
    if (state.counters.size !== this.#header?.counters || state.hash() !== this.#header.hash) {
      throw new SnapshotFormatError('the loaded state does not match the hash in the header');
    }
    return state;
  }

  #start(payload: Uint8Array): void {
    if (this.#state !== undefined) throw new SnapshotFormatError('there is a second header');
    const header = decodeHeader(payload);
    this.#header = header;
    const capacity = Math.min(header.counters, CAPACITY_HINT_MAX);
    const state = new AtomicState(header.version2 === undefined ? capacity : 0);
    this.#state = state;
    state.sessions.restoreLimits(header.limits);
    if (header.version2 === undefined) return;
    const { seed, settings, timeMs, forwarderLimits, counterBytes } = header.version2;
    // Chunks of the final size need no rebuilding, which would leave garbage of that size behind.
    const words = Math.min(counterBytes / WORD_BYTES, WORDS_HINT_MAX);
    const recordWords = capacity === 0 ? 0 : words / capacity;
    state.activate(seed, new KeyTable(new KeyedHashing(seed), capacity, recordWords));
    state.settings = settings;
    state.advanceTime(timeMs);
    state.forwarders.restoreLimits(forwarderLimits);
  }
}

function restoreVersion1(state: AtomicState, type: number, payload: Uint8Array): void {
  if (type === SESSION_BLOCK) state.sessions.restore(decodeSession(payload, 1));
  else if (type === COUNTERS_BLOCK) storeCounters(state.counters.table, payload);
  else throw new SnapshotFormatError(`a block has the unknown type ${type}`);
}

function restoreVersion2(state: AtomicState, type: number, payload: Uint8Array): void {
  if (type === SESSION_BLOCK) state.sessions.restore(decodeSession(payload, 2));
  else if (type === FORWARDER_BLOCK) state.forwarders.restore(decodeSession(payload, 2));
  else if (type === KEYS_BLOCK) storeRecords(state.counters.table, payload);
  else if (type === REQUESTS_BLOCK) storeRecords(state.requests.table, payload);
  else throw new SnapshotFormatError(`a block has the unknown type ${type}`);
}

function storeCounters(table: KeyTable, payload: Uint8Array): void {
  if (payload.length % COUNTER_BYTES !== 0) {
    throw new SnapshotFormatError('a counter is truncated');
  }
  const record = new Int32Array(ID_RECORD_WORDS);
  setHeader(record, 0, INT64_WORDS);
  for (let at = 0; at < payload.length; at += COUNTER_BYTES) {
    // The value follows the ID in a record as it does here, so one copy sets both.
    setKey(record, payload, at, COUNTER_BYTES);
    table.set(record);
  }
}

/** Holds the words of any block that this server writes, so that loading leaves little garbage. */
const blockWords = new Int32Array((2 * RECORDS_BLOCK_BYTES) / WORD_BYTES);

function storeRecords(table: KeyTable, payload: Uint8Array): void {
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

function loadLine(state: AtomicState, line: string): void {
  const match = /^(-?\d{1,19}) (-?\d{1,19})\r?$/.exec(line);
  const [, id, value] = match ?? [];
  if (id === undefined || value === undefined) {
    throw new SnapshotFormatError(
      `invalid snapshot line "${line.slice(0, 60)}": expected "<id> <value>"`,
    );
  }
  state.counters.set(int64(id), int64(value));
}

function int64(text: string): bigint {
  const value = BigInt(text);
  if (value < INT64_MIN || value > INT64_MAX) {
    throw new SnapshotFormatError(`${text} is outside int64`);
  }
  return value;
}
