// The logical sizes that the memory budget and the request capacity limit. They are part of the
// data format, so the model states them independently of the server.
import { Buffer } from 'node:buffer';
import type { Key } from '../../../common/counters/operation.ts';

const RECORD_BYTES = 50;
const BYTES_PER_WORD = 6;

/** The record of the last generation, which exists while any reservation does. */
export const GENERATION_BYTES = RECORD_BYTES + BYTES_PER_WORD * 3;

/** What a bucket needs beyond a counter. */
export const RATE_BYTES = BYTES_PER_WORD * 4;

/** The record of the newest settlement's number, which lasts as long as any settlement. */
export const NEWEST_SETTLEMENT_BYTES = RECORD_BYTES + BYTES_PER_WORD * 3;

export function settlementBytes(id: Key, amounts: number): number {
  return RECORD_BYTES + BYTES_PER_WORD * (keyWords(id) + 2 + 2 * amounts);
}

export function keyBytes(key: Key, hasHolds: boolean): number {
  return RECORD_BYTES + BYTES_PER_WORD * (keyWords(key) + (hasHolds ? 5 : 2));
}

/** A text takes at least the two words of a counter. It has one character for each byte. */
export function textBytes(key: Key, text: string): number {
  return RECORD_BYTES + BYTES_PER_WORD * (keyWords(key) + Math.max(2, Math.ceil(text.length / 4)));
}

export function reservationBytes(
  id: Key,
  holds: readonly { readonly key: Key }[],
  hasUsage: boolean,
): number {
  const holdWords = holds.reduce((sum, { key }) => sum + (hasUsage ? 7 : 5) + keyWords(key), 0);
  return RECORD_BYTES + BYTES_PER_WORD * (keyWords(id) + 3 + holdWords);
}

export function requestBytes(requestId: string, operations: number): number {
  return RECORD_BYTES + BYTES_PER_WORD * (wordsOf(requestId) + 2 + 5 * operations);
}

export function sessionBytes(results: number): number {
  return 1_024 + 35 * results;
}

function keyWords(key: Key): number {
  return typeof key === 'bigint' ? 2 : wordsOf(key);
}

function wordsOf(text: string): number {
  return Math.ceil(Buffer.byteLength(text) / 4);
}
