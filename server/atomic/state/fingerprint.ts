import { readWord } from '../../../proto/counters/words.ts';
import type { WriteBatch } from '../../../proto/counters/write-batch.ts';
import { absorb, finish, rotated } from './state-hash.ts';

/** A batch as a log entry holds it. */
export type LoggedBatch = WriteBatch & {
  /** The fingerprint of the batch that was sent, if the leader has changed its rows. */
  readonly fingerprint?: number | undefined;
};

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
  let low = absorb(bytes.length, rest);
  let high = absorb(absorb(~bytes.length, requestId.length), rest);
  for (let at = 0; at < wordsEnd; at += 4) {
    const word = readWord(bytes, at);
    low = absorb(low, word);
    high = absorb(high, rotated(word, 16));
  }
  for (let at = 0; at < requestId.length; at++) {
    low = absorb(low, requestId.charCodeAt(at));
    high = absorb(high, requestId.charCodeAt(at) << 16);
  }
  return (finish(high) >>> 11) * 2 ** 32 + (finish(low) >>> 0);
}
