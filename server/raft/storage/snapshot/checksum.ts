import { checksumText, crc32c } from '../../../../common/files/crc32c.ts';
import type { FileHandle } from '../fs/file-system.ts';

/** The size of the read buffer. */
const CHUNK_BYTES = 262_144;

/** Computes the size and CRC32C of a file for the snapshot metadata, reading it in chunks. */
export async function snapshotChecksum(
  file: FileHandle,
): Promise<{ readonly size: number; readonly checksum: string }> {
  const size = await file.size();
  const chunk = new Uint8Array(Math.min(CHUNK_BYTES, size));
  let checksum = 0;
  for (let at = 0; at < size; at += chunk.length) {
    const count = await file.read(chunk, at);
    checksum = crc32c(chunk.subarray(0, count), checksum);
  }
  return { size, checksum: checksumText(checksum) };
}
