import { Buffer } from 'node:buffer';
import { canonicalKey, type Key } from '../../proto/counters/operation.ts';
import { logicalBytes } from './state/key-chunk.ts';
import { INT64_WORDS, KEY_AT, keyWords } from './state/record.ts';

/** Returns how many bytes a counter with this key counts towards the memory budget. */
export function counterBytes(key: Key): number {
  const canonical = canonicalKey(key);
  const nameBytes = typeof canonical === 'bigint' ? 0 : Buffer.byteLength(canonical);
  return logicalBytes(1, KEY_AT + keyWords(nameBytes) + INT64_WORDS);
}
