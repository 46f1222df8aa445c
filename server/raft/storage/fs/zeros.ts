import type { FileHandle } from './file-system.ts';

/**
 * So much at a time: Linux keeps what is written at once in one piece of its page cache, and goes through
 * all of that for each small write later on.
 */
const CHUNK = new Uint8Array(65_536);
/** Everything else waits while so much is written. */
const TURN_BYTES = 1_048_576;

/**
 * Writes `bytes` zeros from the start of a new file, so that later writes into it need no new blocks; the last of
 * them are durable after the next sync. The syncs in between let others take their turn, and theirs are not held
 * up by one large one.
 */
export async function fillWithZeros(file: FileHandle, bytes: number): Promise<void> {
  for (let at = 0; at < bytes; at += CHUNK.length) {
    if (at > 0 && at % TURN_BYTES === 0) await file.sync();
    file.writeNow(CHUNK.subarray(0, Math.min(CHUNK.length, bytes - at)), at);
  }
}
