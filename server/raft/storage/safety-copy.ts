import { sealedJson, unsealedJson } from '../../../proto/model/sealed-json.ts';
import { RaftError } from '../../../proto/model/error.ts';
import { makeDurableDirectory } from './fs/durable-directory.ts';
import type { FileHandle, FileSystem } from './fs/file-system.ts';
import type { IdentityStorage } from './meta/identity-storage.ts';
import { replaceFile } from './meta/meta-file.ts';
import { storageError } from './storage-error.ts';

const FOLDER = 'safety';
const IDENTITY = 'identity.json';
/** All that makes a disk a member, beside its identity. */
const DATA = ['raft_meta', 'log', 'snapshot'];
/** Written last: names what was copied. */
const COMPLETE = 'complete.json';
const CHUNK_BYTES = 1_048_576;

/**
 * Copies what makes a disk a member to safety/PLAN_HASH, byte by byte: segments are cut in place when
 * a follower's log is corrected, which a hard link would share. The disk must be closed meanwhile.
 * Does nothing when the copy is complete; older copies are removed then.
 *
 * @throws RaftError ENOSPC or EIO: there is no copy then, and it can be begun again.
 */
export async function makeSafetyCopy(
  fileSystem: FileSystem,
  dataPath: string,
  planHash: string,
): Promise<void> {
  const all = `${dataPath}/${FOLDER}`;
  const folder = `${all}/${planHash}`;
  if (await isWhole(fileSystem, folder)) {
    try {
      // The process may have ended before the names of an earlier attempt were durable.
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
    const names = [...DATA, IDENTITY];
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
    // A disk that is full must have room to say that the plan was given up.
    await removeSafetyCopy(fileSystem, dataPath, planHash).catch(() => undefined);
    throw storageError(`cannot make the safety copy ${folder}`, error);
  }
}

/**
 * Forgets the copy of a plan that was given up before it was carried out: the disk has gone on since, has
 * voted perhaps, and the same plan may be made again.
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
    // First of all it is no complete copy any more.
    await fileSystem.remove(`${folder}/${COMPLETE}`);
    await fileSystem.syncDirectory(folder);
    await fileSystem.remove(folder);
  } catch (error) {
    throw storageError(`cannot remove the safety copy ${folder}`, error);
  }
}

/**
 * Whether a copy is complete and still there. The same plan can be made again after it was taken back,
 * and a crash may have left the list of what was brought back then.
 */
async function isWhole(fileSystem: FileSystem, folder: string): Promise<boolean> {
  if ((await fileSystem.stat(`${folder}/${COMPLETE}`)) === undefined) return false;
  for (const name of await copiedNames(fileSystem, folder)) {
    if ((await fileSystem.stat(`${folder}/${String(name)}`)) === undefined) return false;
  }
  return true;
}

/**
 * Brings the copy of a plan back that is being undone. What the plan's history has written goes; the
 * identity comes back last, so that a crash anywhere before leads here again.
 *
 * @throws RaftError EIO when there is no complete copy: nothing was changed then.
 */
export async function restoreSafetyCopy(
  fileSystem: FileSystem,
  dataPath: string,
  tools: {
    readonly planHash: string;
    readonly identify: (directory: string) => Promise<IdentityStorage>;
  },
): Promise<void> {
  const { planHash, identify } = tools;
  const folder = `${dataPath}/${FOLDER}/${planHash}`;
  await copiedNames(fileSystem, folder);
  try {
    for (const name of DATA) {
      // What is there no more was brought back by an earlier attempt.
      if ((await fileSystem.stat(`${folder}/${name}`)) === undefined) continue;
      await fileSystem.remove(`${dataPath}/${name}`);
      await fileSystem.syncDirectory(dataPath);
      await move(fileSystem, name, { from: folder, to: dataPath });
    }
    // It was copied while the disk was prepared, which is over.
    const identity = await identify(folder);
    await identity.update({ prepared: undefined });
    await move(fileSystem, IDENTITY, { from: folder, to: dataPath });
    await fileSystem.remove(folder);
    await fileSystem.syncDirectory(`${dataPath}/${FOLDER}`);
  } catch (error) {
    throw storageError(`cannot bring back ${folder}; start again, which goes on from there`, error);
  }
}

async function copiedNames(fileSystem: FileSystem, folder: string): Promise<readonly unknown[]> {
  const path = `${folder}/${COMPLETE}`;
  const missing = `${path}: there is no complete safety copy, the reset cannot be undone`;
  if ((await fileSystem.stat(path)) === undefined) throw new RaftError('EIO', missing);
  try {
    const text = new TextDecoder().decode(await fileSystem.readFile(path));
    const { names } = unsealedJson(text) as { readonly names?: unknown };
    if (Array.isArray(names)) return names as unknown[];
  } catch (cause) {
    throw storageError(`cannot read ${path}`, cause);
  }
  throw new RaftError('EIO', `${path}: not the list of a safety copy`);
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
  if (found?.directory !== true) return copyFile(fileSystem, from, to);
  await fileSystem.makeDirectory(to);
  for (const name of await fileSystem.list(from)) {
    await copyTree(fileSystem, `${from}/${name}`, `${to}/${name}`);
  }
  await fileSystem.syncDirectory(to);
}

async function copyFile(fileSystem: FileSystem, from: string, to: string): Promise<void> {
  const source = await fileSystem.open(from, 'read');
  try {
    const target = await fileSystem.open(to, 'create');
    try {
      await copyBytes(source, target);
      await target.sync();
    } finally {
      await target.close();
    }
  } finally {
    await source.close();
  }
}

async function copyBytes(source: FileHandle, target: FileHandle): Promise<void> {
  const chunk = new Uint8Array(CHUNK_BYTES);
  let position = 0;
  for (;;) {
    const length = await source.read(chunk, position);
    if (length === 0) return;
    target.writeNow(chunk.subarray(0, length), position);
    position += length;
  }
}
