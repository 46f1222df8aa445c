import { Buffer } from 'node:buffer';
import { NAME_BYTES_MAX } from '../../../../common/counters/operation.ts';
import { REQUEST_ID_REUSED, REQUEST_TABLE_FULL } from '../../../../common/counters/results.ts';
import { RowReader } from '../../../../common/counters/row-reader.ts';
import { FIELD_BYTES, type Rows } from '../../../../common/counters/rows.ts';
import { readWord, writeWord } from '../../../../common/counters/words.ts';
import { KeyedHashing, halfSipHash, type Seed } from '../table/hashing.ts';
import { NO_RECORD, logicalBytes } from '../table/key-chunk.ts';
import { KeyTable, POSITIONS } from '../table/key-table.ts';
import {
  KEY_AT,
  WORD_BYTES,
  expiryOf,
  isExpired,
  recordEnd,
  setExpiry,
  setHeader,
  setKey,
  valueAt,
} from '../table/record.ts';
import { asFormat8 } from '../format-8-rows.ts';
import type { Quota } from '../quota.ts';
import type { Results } from '../results.ts';
import type { WriteBatch } from '../../../../common/counters/write-batch.ts';

// The value of a request's record is its fingerprint and then, for each operation, the status
// (1 word), the value (2) and the TTL (2).
const FINGERPRINT_WORDS = 2;
const RESULT_WORDS = 5;

// A full table sweeps slices of at most about 2^8 records until a new ID fits. The number of slices
// is limited, so that a rejection stays cheap when nothing has expired.
const SLICE_RECORDS_BITS = 8;
const SLICES_MAX = 16;

/** The rows of the current batch, packed like a key. All keyspaces share it. */
let packedRows = new Int32Array(0);

type Environment = {
  readonly timeMs: number;
  readonly requestWindowMs: number;
  readonly quota: Quota;
};

/**
 * `openings` changes when a sequence is closed after a possible loss, and the batch then counts as
 * another request. The lost history may have given the numbers in its stored result to another
 * caller.
 */
type RememberedBatch = WriteBatch & { readonly openings?: number };

/** Remembers the results of batches by their request ID, for a window of group time. */
export class Requests {
  readonly table: KeyTable;
  readonly #environment: Environment;
  /** Two seeds for the halves of a fingerprint, neither of which is the seed of the positions. */
  readonly #lowSeed: Seed;
  readonly #highSeed: Seed;
  readonly #idBytes = Buffer.alloc(NAME_BYTES_MAX);
  /** The record of the current batch. */
  #record = new Int32Array(0);

  constructor(seed: Seed, environment: Environment) {
    this.table = new KeyTable(new KeyedHashing(seed));
    this.#environment = environment;
    this.#lowSeed = { low: seed.low ^ 1, high: seed.high };
    this.#highSeed = { low: seed.low ^ 2, high: seed.high };
  }

  /**
   * Returns true if the batch is new and its results will fit; execute it and call `record`.
   * Otherwise writes the first execution's results, or a rejection, to `results` from `at`.
   */
  admit(requestId: string, batch: RememberedBatch, results: Results, at: number): boolean {
    const { table } = this;
    const { count } = batch.rows;
    this.#describe(requestId, batch);
    const found = table.find(this.#record);
    if (found !== NO_RECORD && !isExpired(expiryOf(table.found, found), this.#environment.timeMs)) {
      if (this.#isSameRequest(found)) this.#replay(found, results, at);
      else results.reject(at, count, REQUEST_ID_REUSED);
      return false;
    }
    // The batch's quota follows from the sizes before it, so its first use precedes the removal.
    const { quota } = this.#environment;
    table.remove();
    if (this.#fits(quota.requestBytesMax) || this.#makeRoom(table.position)) return true;
    if (this.#fits(quota.freeingRequestBytesMax) && onlyFrees(batch.rows)) return true;
    results.reject(at, count, REQUEST_TABLE_FULL);
    return false;
  }

  /** Stores the results of the batch that was admitted last. */
  record({ statuses, values, ttls }: Results, first: number): void {
    const { timeMs, requestWindowMs } = this.#environment;
    const record = this.#record;
    const end = recordEnd(record, 0);
    let to = valueAt(record, 0) + FINGERPRINT_WORDS;
    for (let index = first; to < end; index++, to += RESULT_WORDS) {
      const at = index * FIELD_BYTES;
      record[to] = statuses[index] ?? 0;
      record[to + 1] = readWord(values, at);
      record[to + 2] = readWord(values, at + 4);
      record[to + 3] = readWord(ttls, at);
      record[to + 4] = readWord(ttls, at + 4);
    }
    // An expiry time of 0 would mean that the record never expires.
    setExpiry(record, 0, Math.max(1, timeMs + requestWindowMs));
    this.table.set(record);
  }

  /** Sets the header, the key and the fingerprint of the current record. */
  #describe(requestId: string, { rows, transaction, openings = 0 }: RememberedBatch): void {
    const idLength = this.#idBytes.write(requestId);
    const valueWords = FINGERPRINT_WORDS + rows.count * RESULT_WORDS;
    const words = KEY_AT + Math.ceil(idLength / WORD_BYTES) + valueWords;
    if (this.#record.length < words) this.#record = new Int32Array(words);
    setHeader(this.#record, idLength, valueWords);
    setKey(this.#record, this.#idBytes, 0, idLength);

    // A request of format 8 may be repeated in format 9, whose log has other rows for it.
    const { bytes } = asFormat8(rows);
    const { length } = bytes;
    const rowWords = KEY_AT + Math.ceil(length / WORD_BYTES);
    if (packedRows.length < rowWords) packedRows = new Int32Array(rowWords);
    // The fingerprint covers one word for `transaction` and `openings`, followed by the rows.
    const start = KEY_AT - 1;
    packedRows[start] = 2 * openings + Number(transaction === true);
    setKey(packedRows, bytes, 0, length);
    const to = valueAt(this.#record, 0);
    this.#record[to] = halfSipHash(this.#lowSeed, packedRows, start, WORD_BYTES + length);
    this.#record[to + 1] = halfSipHash(this.#highSeed, packedRows, start, WORD_BYTES + length);
  }

  #isSameRequest(found: number): boolean {
    const words = this.table.found;
    const record = this.#record;
    const stored = valueAt(words, found);
    const own = valueAt(record, 0);
    return (
      words[found] === record[0] &&
      words[stored] === record[own] &&
      words[stored + 1] === record[own + 1]
    );
  }

  #replay(found: number, results: Results, first: number): void {
    const words = this.table.found;
    const end = recordEnd(words, found);
    let from = valueAt(words, found) + FINGERPRINT_WORDS;
    for (let index = first; from < end; index++, from += RESULT_WORDS) {
      results.set(index, words[from] ?? 0, words[from + 1] ?? 0, words[from + 2] ?? 0);
      writeWord(results.ttls, index * FIELD_BYTES, words[from + 3] ?? 0);
      writeWord(results.ttls, index * FIELD_BYTES + 4, words[from + 4] ?? 0);
    }
  }

  #fits(bytesMax: number): boolean {
    const bytes = this.table.logicalBytes + logicalBytes(1, recordEnd(this.#record, 0));
    return bytes <= bytesMax;
  }

  /**
   * Reclaims expired IDs from `position` on without waiting for a tick, and returns true once the
   * current record fits. The slices depend only on the replicated state.
   */
  #makeRoom(position: number): boolean {
    const prefixBits = Math.max(0, 32 - Math.clz32(this.table.size) - SLICE_RECORDS_BITS);
    const width = POSITIONS / 2 ** prefixBits;
    for (let slice = 0; slice < SLICES_MAX; slice++) {
      const from = (position - (position % width) + slice * width) % POSITIONS;
      this.table.sweep({ from, to: from + width }, this.#environment.timeMs);
      if (this.#fits(this.#environment.quota.requestBytesMax)) return true;
    }
    return false;
  }
}

/** Whether the rows have writes, and all of those free memory. */
function onlyFrees({ bytes }: Rows): boolean {
  let frees = false;
  for (const row = new RowReader(bytes); row.next();) {
    if (row.layout.isRead) continue;
    if (!row.layout.freesMemory) return false;
    frees = true;
  }
  return frees;
}
