import { dirname } from 'node:path/posix';
import { crc32c } from '../../../../common/files/crc32c.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { corruptFile, isOutOfSpace, storageError } from '../storage-error.ts';
import { replaceFromReserve } from './reserve.ts';

/**
 * Atomically replaces a metadata file in braft's ProtoBufFile format: a big-endian length followed
 * by the message. An extra field after the message holds its CRC32C. A crash leaves either the old
 * or the new file.
 *
 * @throws RaftError EIO or ENOSPC.
 */
export async function saveMetaFile(
  fileSystem: FileSystem,
  path: string,
  message: Uint8Array,
): Promise<void> {
  const bytes = new Uint8Array(LENGTH_BYTES + message.length + SEAL_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, message.length + SEAL_BYTES);
  bytes.set(message, LENGTH_BYTES);
  bytes.set(SEAL_TAG, LENGTH_BYTES + message.length);
  view.setUint32(bytes.length - CHECKSUM_BYTES, crc32c(message), true);
  await replaceFile(fileSystem, path, bytes);
}

/**
 * Atomically and durably replaces a small file. On a full volume it uses the file's reserve, if
 * `keepReserve` has created one.
 *
 * @throws RaftError EIO or ENOSPC.
 */
export async function replaceFile(
  fileSystem: FileSystem,
  path: string,
  bytes: Uint8Array,
): Promise<void> {
  const temporary = `${path}.tmp`;
  try {
    try {
      await using file = await fileSystem.open(temporary, 'create');
      file.writeNow(bytes, 0);
      await file.sync();
    } catch (error) {
      if (isOutOfSpace(error) && (await replaceFromReserve(fileSystem, path, bytes))) return;
      throw error;
    }
    await fileSystem.rename(temporary, path);
    await fileSystem.syncDirectory(dirname(path));
  } catch (error) {
    throw storageError(`cannot save ${path}`, error);
  }
}

/** The generated encoder and decoder of a protobuf message. */
export type MessageCodec<Message> = {
  readonly decode: (bytes: Uint8Array) => Message;
  readonly encode: (message: Message) => { readonly finish: () => Uint8Array };
};

/**
 * Loads a metadata file, or returns undefined if it does not exist.
 *
 * @throws RaftError EIO if the file is corrupt.
 */
export async function loadMetaFile<Message>(
  fileSystem: FileSystem,
  path: string,
  codec: MessageCodec<Message>,
): Promise<Message | undefined> {
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  const bytes = await fileSystem.readFile(path);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length < LENGTH_BYTES || view.getUint32(0) !== bytes.length - LENGTH_BYTES) {
    throw corruptFile(path, 'its length does not match');
  }
  const sealAt = bytes.length - SEAL_BYTES;
  const isSealed =
    sealAt >= LENGTH_BYTES && SEAL_TAG.every((byte, at) => bytes[sealAt + at] === byte);
  const encoded = bytes.subarray(LENGTH_BYTES, isSealed ? sealAt : undefined);
  if (isSealed && view.getUint32(bytes.length - CHECKSUM_BYTES, true) !== crc32c(encoded)) {
    throw corruptFile(path, 'its checksum does not match');
  }
  const message = decoded(path, encoded, codec);
  // braft's files have no checksum and no unknown fields, so extra bytes may be a corrupt checksum.
  if (!isSealed && Buffer.compare(codec.encode(message).finish(), encoded) !== 0) {
    throw corruptFile(path, 'it has unknown fields or a corrupt checksum');
  }
  return message;
}

function decoded<Message>(path: string, bytes: Uint8Array, codec: MessageCodec<Message>): Message {
  try {
    return codec.decode(bytes);
  } catch (cause) {
    throw corruptFile(path, 'it cannot be decoded', cause);
  }
}

const LENGTH_BYTES = 4;
const CHECKSUM_BYTES = 4;
/** The protobuf tag of the checksum: field 1000, fixed32. braft skips it as an unknown field. */
const SEAL_TAG = [0xc5, 0x3e];
const SEAL_BYTES = SEAL_TAG.length + CHECKSUM_BYTES;
