import { readFile, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { checksumText, crc32c } from '../../../common/files/crc32c.ts';
import { END_BLOCK, decodeBlock, encodeBlock } from '../../../server/atomic/snapshot/format.ts';
import { nodeFileSystem } from '../../../server/raft/storage/fs/node-file-system.ts';
import {
  loadMeta,
  saveMeta,
  snapshotsAmong,
} from '../../../server/raft/storage/snapshot/content.ts';

/**
 * Flips a bit in the last record of a stopped server's snapshot and corrects all checksums, as if
 * the snapshot had been saved from corrupt memory. Returns the snapshot's folder.
 */
export async function invalidateSnapshot(dataPath: string): Promise<string> {
  const directory = join(dataPath, 'snapshot');
  const path = join(directory, snapshotsAmong(await readdir(directory)).at(-1) ?? 'no snapshot');
  const name = 'counters.bin';
  const blocks: { readonly type: number; readonly payload: Uint8Array }[] = [];
  let rest: Uint8Array = await readFile(join(path, name));
  for (let block = decodeBlock(rest); block !== undefined; block = decodeBlock(rest)) {
    blocks.push(block);
    rest = rest.subarray(block.length);
  }
  const records = blocks.findLast(({ type }) => type !== END_BLOCK)?.payload ?? new Uint8Array(1);
  records[records.length - 1] = (records.at(-1) ?? 0) ^ 1;
  const bytes = Buffer.concat(blocks.map(({ type, payload }) => encodeBlock(type, payload)));
  await writeFile(join(path, name), bytes);
  const { meta } = await loadMeta(nodeFileSystem, path);
  const files = [{ name, size: bytes.length, checksum: checksumText(crc32c(bytes)) }];
  await saveMeta(nodeFileSystem, path, { meta, files });
  return path;
}
