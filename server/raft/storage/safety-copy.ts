import { sealedJson, unsealedJson } from '../../../common/files/sealed-json.ts';
import { RaftError } from '../../../common/model/error.ts';
import { makeDurableDirectory } from './fs/durable-directory.ts';
import type { FileSystem } from './fs/file-system.ts';
import type { IdentityStorage } from './meta/identity-storage.ts';
import { replaceFile } from './meta/meta-file.ts';
import { storageError } from './storage-error.ts';

const FOLDER = 'safety';
const IDENTITY = 'identity.json';
/** The directories that hold a member's Raft state. */
const DATA = ['raft_meta', 'log', 'snapshot'];
/** The manifest of a copy. It is written last, so its presence marks the copy as complete. */
const COMPLETE = 'complete.json';
/** The copy buffer is sized to the file, within these limits: most files are tiny. */
const CHUNK_BYTES_MIN = 4_096;
const CHUNK_BYTES_MAX = 1_048_576;

/**
 * Copies the member's data to safety/PLAN_HASH and removes the copies of other plans. Does nothing
 * if the copy is already complete. The node must not write meanwhile. Hard links are not used,
 * because a follower truncates its segments in place.
 *
 * @param directories - none if `exchangeData` is going to move them into the copy.
 * @throws RaftError ENOSPC or EIO. The partial copy is removed, and the call can be retried.
 */
export async function makeSafetyCopy(
  fileSystem: FileSystem,
  dataPath: string,
  planHash: string,
  directories: readonly string[] = DATA,
): Promise<void> {
  const all = `${dataPath}/${FOLDER}`;
  const folder = `${all}/${planHash}`;
  if (await isComplete(fileSystem, folder)) {
    try {
      // An earlier attempt may have crashed before its directory entries were durable.
      await fileSystem.syncDirectory(folder);
      await fileSystem.syncDirectory(all);
    } catch (error) {
      throw storageError(`cannot sync the safety copy ${folder}`, error);
    }
    return;
  }
  try {
    await removeSafetyCopy(fileSystem, dataPath, planHash);
    await makeDurableDirectory(fileSystem, folder);
    const names = [...directories, IDENTITY];
    for (const name of names) {
      await copyTree(fileSystem, `${dataPath}/${name}`, `${folder}/${name}`);
    }
    await fileSystem.syncDirectory(folder);
    await replaceFile(fileSystem, `${folder}/${COMPLETE}`, sealedJson({ format: 1, names }));
    for (const other of await fileSystem.list(all)) {
      if (other !== planHash) await fileSystem.remove(`${all}/${other}`);
    }
    await fileSystem.syncDirectory(all);
  } catch (error) {
    // Free the space: on a full disk the node must still be able to record that the plan was
    // aborted.
    await removeSafetyCopy(fileSystem, dataPath, planHash).catch(() => undefined);
    throw storageError(`cannot create the safety copy ${folder}`, error);
  }
}

/**
 * Removes the copy of a plan that was aborted before its commit. The member may have voted since
 * then, so a second attempt at the same plan must not reuse the copy.
 *
 * @throws RaftError EIO
 */
export async function removeSafetyCopy(
  fileSystem: FileSystem,
  dataPath: string,
  planHash: string,
): Promise<void> {
  const folder = `${dataPath}/${FOLDER}/${planHash}`;
  if ((await fileSystem.stat(folder)) === undefined) return;
  try {
    // Remove the manifest first, so that a crash cannot leave a partial copy that looks complete.
    await fileSystem.remove(`${folder}/${COMPLETE}`);
    await fileSystem.syncDirectory(folder);
    await fileSystem.remove(folder);
  } catch (error) {
    throw storageError(`cannot remove the safety copy ${folder}`, error);
  }
}

/**
 * Whether the manifest and everything it lists exist. A crash during a rollback can leave the
 * manifest behind, and the same plan may then be prepared again.
 */
async function isComplete(fileSystem: FileSystem, folder: string): Promise<boolean> {
  if ((await fileSystem.stat(`${folder}/${COMPLETE}`)) === undefined) return false;
  for (const name of await copiedNames(fileSystem, folder)) {
    if ((await fileSystem.stat(`${folder}/${String(name)}`)) === undefined) return false;
  }
  return true;
}

/**
 * Rolls a planned reset back by restoring its safety copy, which discards the new lineage's data.
 * The identity is restored last, so that the next start resumes an interrupted rollback.
 *
 * @throws RaftError EIO. If there is no complete copy, nothing is modified.
 */
export async function restoreSafetyCopy(
  fileSystem: FileSystem,
  dataPath: string,
  options: {
    readonly planHash: string;
    readonly identify: (directory: string) => Promise<IdentityStorage>;
  },
): Promise<void> {
  const { planHash, identify } = options;
  const folder = `${dataPath}/${FOLDER}/${planHash}`;
  await copiedNames(fileSystem, folder);
  try {
    for (const name of DATA) {
      // An earlier attempt has already restored this directory.
      if ((await fileSystem.stat(`${folder}/${name}`)) === undefined) continue;
      await fileSystem.remove(`${dataPath}/${name}`);
      await fileSystem.syncDirectory(dataPath);
      await move(fileSystem, name, { from: folder, to: dataPath });
    }
    // The identity was copied while the reset was prepared; clear that state.
    const identity = await identify(folder);
    await identity.update({ prepared: undefined });
    await move(fileSystem, IDENTITY, { from: folder, to: dataPath });
    await fileSystem.remove(folder);
    await fileSystem.syncDirectory(`${dataPath}/${FOLDER}`);
  } catch (error) {
    throw storageError(
      `cannot restore ${folder}; restart the server to resume the rollback`,
      error,
    );
  }
}

/**
 * Moves the member's data into its safety copy, and the data in `source` into its place. It needs no
 * free space, and resumes after a crash. The storage must be closed.
 *
 * @throws RaftError EIO if there is no safety copy, or the error of the file system.
 */
export async function exchangeData(
  fileSystem: FileSystem,
  dataPath: string,
  { planHash, source }: { readonly planHash: string; readonly source: string },
): Promise<void> {
  const folder = `${dataPath}/${FOLDER}/${planHash}`;
  await copiedNames(fileSystem, folder);
  for (const name of DATA) {
    for (const step of [
      { from: dataPath, to: folder },
      { from: source, to: dataPath },
    ]) {
      if ((await fileSystem.stat(`${step.to}/${name}`)) === undefined)
        await move(fileSystem, name, step);
    }
  }
}

async function copiedNames(fileSystem: FileSystem, folder: string): Promise<readonly unknown[]> {
  const path = `${folder}/${COMPLETE}`;
  const missing = `cannot roll back the reset: the safety copy is incomplete (${path} is missing)`;
  if ((await fileSystem.stat(path)) === undefined) throw new RaftError('EIO', missing);
  try {
    const text = new TextDecoder().decode(await fileSystem.readFile(path));
    const { names } = unsealedJson(text) as { readonly names?: unknown };
    if (Array.isArray(names)) return names as unknown[];
  } catch (cause) {
    throw storageError(`cannot read ${path}`, cause);
  }
  throw new RaftError('EIO', `${path} is not a valid safety copy manifest`);
}

async function move(
  fileSystem: FileSystem,
  name: string,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<void> {
  await fileSystem.rename(`${from}/${name}`, `${to}/${name}`);
  await fileSystem.syncDirectory(to);
  await fileSystem.syncDirectory(from);
}

async function copyTree(fileSystem: FileSystem, from: string, to: string): Promise<void> {
  const found = await fileSystem.stat(from);
  if (found?.directory !== true) return copyFile(fileSystem, { from, to, size: found?.size ?? 0 });
  await fileSystem.makeDirectory(to);
  for (const name of await fileSystem.list(from)) {
    await copyTree(fileSystem, `${from}/${name}`, `${to}/${name}`);
  }
  await fileSystem.syncDirectory(to);
}

async function copyFile(
  fileSystem: FileSystem,
  { from, to, size }: { readonly from: string; readonly to: string; readonly size: number },
): Promise<void> {
  await using source = await fileSystem.open(from, 'read');
  await using target = await fileSystem.open(to, 'create');
  const chunk = new Uint8Array(Math.min(Math.max(size, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX));
  let position = 0;
  for (;;) {
    const length = await source.read(chunk, position);
    if (length === 0) break;
    target.writeNow(chunk.subarray(0, length), position);
    position += length;
  }
  await target.sync();
}
