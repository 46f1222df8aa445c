import { Buffer } from 'node:buffer';
import { canonicalKey, type Key } from '../../proto/counters/operation.ts';
import { logicalBytes } from './state/key-chunk.ts';
import { INT64_WORDS, KEY_AT, WORD_BYTES } from './state/record.ts';

/** Returns how many bytes a counter with this key counts towards the memory budget. */
export function counterBytes(key: Key): number {
  const canonical = canonicalKey(key);
  const keyWords =
    typeof canonical === 'bigint'
      ? INT64_WORDS
      : Math.ceil(Buffer.byteLength(canonical) / WORD_BYTES);
  return logicalBytes(1, KEY_AT + keyWords + INT64_WORDS);
}
