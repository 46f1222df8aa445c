import { Buffer } from 'node:buffer';
import { canonicalKey, type Key } from '../../common/counters/operation.ts';
import { logicalBytes } from './state/table/key-chunk.ts';
import { KEY_AT, keyWords, textWords } from './state/table/record.ts';

/** Returns how many bytes a key with a counter or with a text counts towards the memory budget. */
export function counterBytes(key: Key, text = ''): number {
  const canonical = canonicalKey(key);
  const nameBytes = typeof canonical === 'bigint' ? 0 : Buffer.byteLength(canonical);
  return logicalBytes(1, KEY_AT + keyWords(nameBytes) + textWords(text.length));
}
