import { encodeBatch, encodeRegisterSession } from '../../server/atomic/state/command.ts';
import { writes, type Write } from './atomic-writes.ts';
import { encodeBraftCommand } from './braft-command.ts';

/** Returns IDs that all have the same hash in format version 1. */
export function collidingIds(count: number): bigint[] {
  return Array.from({ length: count }, (_, low) => {
    // The high half cancels the low half's effect on the hash.
    const mixed = Math.imul(low ^ 0x9e3779b9, 0x85ebca6b);
    return (BigInt(mixed ^ (mixed >>> 15)) << 32n) | BigInt(low);
  });
}

/**
 * Returns the entries of a log in format version 1, starting at index 1. It has retries that
 * overlap, evicted sessions, failed comparisons, colliding IDs and entries in braft's format.
 * Golden values depend on it, so do not change it.
 */
export function format1Log(): Uint8Array[] {
  const limits = { sessionsMax: 3, resultsMax: 60 };
  const entries = Array.from({ length: 4 }, () => encodeRegisterSession(limits));
  entries.push(encodeBatch([writes(collidingIds(2_000).map((id) => ['exchange', id, -id]))]));
  for (let round = 0; round < 400; round++) {
    const operations = Array.from({ length: 40 }, (_, at): Write => {
      const id = BigInt((round * 37 + at * 101) % 9_001) * -0x1234_5678_9abn;
      return at % 3 === 0 ? ['cas', id, BigInt(round % 2), id] : ['exchange', id, BigInt(round)];
    });
    const lowestPending = Math.max(1, round - 8);
    const writeId = { sessionId: 1 + (round % 4), sequence: round + 1, lowestPending };
    const numbered = { ...writes(operations.slice(0, 1 + (round % 7))), writeId };
    entries.push(encodeBatch([writes(operations), numbered]));
    entries.push(encodeBraftCommand({ type: 'exchange', id: BigInt(round % 5), value: 7n }));
  }
  return entries;
}
