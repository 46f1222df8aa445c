import { FileSource, LocalSnapshotPbMeta } from '../../../../proto/gen/braft/storage.ts';
import type { SnapshotMeta } from '../../core/message.ts';
import {
  snapshotMetaFromMessage,
  snapshotMetaToMessage,
} from '../../encoding/configuration-payload.ts';
import { RaftError, messageOf } from '../../../../common/model/error.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { loadMetaFile, saveMetaFile } from '../meta/meta-file.ts';
import { snapshotChecksum } from './checksum.ts';
import { checkFileName } from './file-name.ts';
import type { SnapshotFile, SnapshotFiles } from './snapshot-storage.ts';
import { corruptFile, storageError } from '../storage-error.ts';

const META_NAME = '__raft_snapshot_meta';

/** Returns the directory names of completed snapshots, oldest first. */
export function snapshotsAmong(names: readonly string[]): string[] {
  return names.filter((name) => /^snapshot_\d{20}$/.test(name)).sort();
}

/** Rejects if the content of a snapshot is invalid. See `StateMachine.validateSnapshot`. */
export type ValidateSnapshot = (snapshot: SnapshotFiles) => Promise<void>;

/**
 * Validates the newest snapshot without modifying it. If a server could not start from it,
 * `corruption` says why. `meta` is undefined if there is no snapshot or its metadata is unreadable.
 */
export async function readSnapshot(
  fileSystem: FileSystem,
  directory: string,
  validate?: ValidateSnapshot,
): Promise<{ readonly meta: SnapshotMeta | undefined; readonly corruption: string }> {
  let meta: SnapshotMeta | undefined;
  try {
    const exists = (await fileSystem.stat(directory)) !== undefined;
    const name = exists ? snapshotsAmong(await fileSystem.list(directory)).pop() : undefined;
    if (name === undefined) return { meta, corruption: '' };
    const path = `${directory}/${name}`;
    const content = await loadMeta(fileSystem, path);
    ({ meta } = content);
    const files = await checkFiles(fileSystem, path, content.files);
    await validate?.(snapshotFiles(fileSystem, path, files)).catch((error: unknown) => {
      throw error instanceof RaftError ? error : corruptFile(path, messageOf(error), error);
    });
    return { meta, corruption: '' };
  } catch (error) {
    const { message } = storageError(`cannot read the snapshots in ${directory}`, error);
    return { meta, corruption: message };
  }
}

/** Returns read access to the listed files in the directory `path`. */
export function snapshotFiles(
  fileSystem: FileSystem,
  path: string,
  files: readonly SnapshotFile[],
): SnapshotFiles {
  const read: SnapshotFiles['read'] = async (name, offset, bytesMax, buffer) => {
    if (!files.some((file) => file.name === name)) {
      throw new RaftError('EPERM', `${name} is not a file of this snapshot`);
    }
    try {
      await using file = await fileSystem.open(`${path}/${name}`, 'read');
      const length = Math.min(Math.max(0, (await file.size()) - offset), bytesMax);
      const bytes = buffer?.subarray(0, length) ?? new Uint8Array(length);
      return bytes.subarray(0, await file.read(bytes, offset));
    } catch (error) {
      throw storageError(`cannot read ${path}/${name}`, error);
    }
  };
  return { path, files, read };
}

/** The contents of a snapshot's metadata file. */
type Content = {
  readonly meta: SnapshotMeta;
  readonly files: readonly { name: string; size: number | undefined; checksum: string }[];
};

/**
 * Reads the metadata of the snapshot in the directory `path`.
 *
 * @throws RaftError EIO.
 */
export async function loadMeta(fileSystem: FileSystem, path: string): Promise<Content> {
  const message = await loadMetaFile(fileSystem, `${path}/${META_NAME}`, LocalSnapshotPbMeta);
  if (message === undefined) throw new RaftError('EIO', `${path}/${META_NAME} is missing`);
  return contentFrom(path, message);
}

/**
 * Verifies the files of a snapshot and returns them with their sizes.
 *
 * @throws RaftError EIO if a file is missing or its size or checksum differs from the metadata.
 */
export async function checkFiles(
  fileSystem: FileSystem,
  path: string,
  files: Content['files'],
): Promise<readonly SnapshotFile[]> {
  const listed: SnapshotFile[] = [];
  for (const { name, size, checksum } of files) {
    checkFileName(name);
    const found = await fileSystem.stat(`${path}/${name}`);
    if (found === undefined) throw new RaftError('EIO', `${path}/${name} is missing`);
    if (size !== undefined && size !== found.size) {
      throw corruptFile(`${path}/${name}`, 'its size differs from the snapshot metadata');
    }
    if (checksum !== '') {
      await using file = await fileSystem.open(`${path}/${name}`, 'read');
      if ((await snapshotChecksum(file)).checksum !== checksum) {
        throw corruptFile(`${path}/${name}`, 'its checksum does not match');
      }
    }
    listed.push({ name, size: found.size, checksum });
  }
  return listed;
}

/**
 * Durably writes the metadata of a snapshot.
 *
 * @throws RaftError EIO or ENOSPC.
 */
export function saveMeta(
  fileSystem: FileSystem,
  path: string,
  { meta, files }: { readonly meta: SnapshotMeta; readonly files: readonly SnapshotFile[] },
): Promise<void> {
  const message = LocalSnapshotPbMeta.encode({
    meta: snapshotMetaToMessage(meta),
    files: files.map(({ name, size, checksum }) => ({
      name,
      meta: { source: FileSource.FILE_SOURCE_LOCAL, checksum, size, userMeta: undefined },
    })),
  }).finish();
  return saveMetaFile(fileSystem, `${path}/${META_NAME}`, message);
}

function contentFrom(path: string, message: LocalSnapshotPbMeta): Content {
  if (message.meta === undefined) {
    throw corruptFile(`${path}/${META_NAME}`, 'the snapshot metadata is missing');
  }
  const files = message.files.map(({ name = '', meta }) => ({
    name,
    size: meta?.size,
    checksum: meta?.checksum ?? '',
  }));
  return { meta: snapshotMetaFromMessage(message.meta), files };
}
