import { readWord } from '../../../common/counters/words.ts';
import type { WriteBatch } from '../../../common/counters/write-batch.ts';

/** A batch as a log entry holds it. */
export type LoggedBatch = WriteBatch & { readonly keyspace: string };

/**
 * Returns a 53-bit hash of a batch's rows, transaction flag and request ID, by which a session tells
 * a retry from other arguments. It needs no key, because only the holder of a session's ID can
 * write in it. Snapshots contain it, so it must never change.
 */
export function fingerprintOf({
  rows: { bytes },
  transaction,
  requestId = '',
}: WriteBatch): number {
  const wordsEnd = bytes.length & ~3;
  let rest = transaction === true ? 1 : 0;
  for (let at = wordsEnd; at < bytes.length; at++) rest = (rest << 8) | (bytes[at] ?? 0);
  let low = mixed(mixed(0, bytes.length), rest);
  let high = mixed(low, requestId.length);
  for (let at = 0; at < wordsEnd; at += 4) {
    const word = readWord(bytes, at);
    low = mixed(low, word);
    high = mixed(high, (word << 11) | (word >>> 21));
  }
  for (let at = 0; at < requestId.length; at++) {
    low = mixed(low, requestId.charCodeAt(at));
    high = mixed(high, requestId.charCodeAt(at) << 11);
  }
  return (mixed(high, 0) >>> 11) * 2 ** 32 + (low >>> 0);
}

/** Every step is reversible, so batches that differ in one word never have the same fingerprint. */
function mixed(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1);
  return ((product ^ (product >>> 15)) + 0x7f4a7c15) | 0;
}
