import type { FileHandle } from './file-system.ts';

/**
 * Zeros are written in small chunks. Linux caches one large write as one large folio and then
 * processes the whole folio for each later small write.
 */
const CHUNK = new Uint8Array(65_536);
/** Bytes written between two syncs. The event loop is blocked for this long. */
const SYNC_INTERVAL_BYTES = 1_048_576;

/**
 * Fills the first `bytes` of a new file with zeros, so that later writes allocate no blocks. The
 * caller must sync the file afterwards. The intermediate syncs yield to the event loop and avoid
 * one large sync that would delay the log's own syncs.
 */
export async function fillWithZeros(file: FileHandle, bytes: number): Promise<void> {
  for (let at = 0; at < bytes; at += CHUNK.length) {
    if (at > 0 && at % SYNC_INTERVAL_BYTES === 0) await file.sync();
    file.writeNow(CHUNK.subarray(0, Math.min(CHUNK.length, bytes - at)), at);
  }
}

/** Returns whether all bytes from the offset `start` on are zero. */
export function isZeroFrom(bytes: Uint8Array, start: number): boolean {
  for (let at = start; at < bytes.length; at += CHUNK.length) {
    const part = bytes.subarray(at, at + CHUNK.length);
    if (Buffer.compare(part, CHUNK.subarray(0, part.length)) !== 0) return false;
  }
  return true;
}
