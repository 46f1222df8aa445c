// The logical sizes that the memory budget and the request capacity limit. They are part of the
// data format, so the model states them independently of the server.
import { Buffer } from 'node:buffer';
import type { Key } from '../../../proto/counters/operation.ts';

const RECORD_BYTES = 50;
const BYTES_PER_WORD = 6;

export function keyBytes(key: Key): number {
  return RECORD_BYTES + BYTES_PER_WORD * ((typeof key === 'bigint' ? 2 : wordsOf(key)) + 2);
}

export function requestBytes(requestId: string, operations: number): number {
  return RECORD_BYTES + BYTES_PER_WORD * (wordsOf(requestId) + 2 + 5 * operations);
}

function wordsOf(text: string): number {
  return Math.ceil(Buffer.byteLength(text) / 4);
}
