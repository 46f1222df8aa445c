import { access, constants, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import type { DatabaseSync } from 'node:sqlite';
import { RaftError } from '../../../../proto/model/error.ts';
import { storageError } from '../storage-error.ts';

/** Result codes of the database engine. */
const BUSY = 5;
const NOT_A_DATABASE = 26;
/** Whoever only asks who holds the lock (`lockHolder`) has a part of it for a moment. */
const PATIENCE_MS = 200;

/**
 * Keeps a second server out of a data directory. The lock is the kernel's: an exclusive lock on the
 * file `lock`, taken through the database engine that comes with Node, which has no other way to
 * one. It ends with the process, however that ends. The process id stands in `lock.pid` for people.
 *
 * @returns what releases the lock.
 * @throws RaftError EBUSY naming the holder; EIO.
 */
export async function lockDirectory(directory: string): Promise<() => Promise<void>> {
  const path = `${directory}/lock`;
  const pidPath = pidPathIn(directory);
  let lock: DatabaseSync;
  try {
    lock = await take(path);
  } catch (error) {
    if (hasResult(error, BUSY)) throw inUse(directory, await nameHolder(directory));
    // The engine names no reason; the system does when the folder cannot be written.
    const reason: unknown = await access(directory, constants.W_OK).then(
      () => error,
      (cause: unknown) => cause,
    );
    throw storageError(`cannot lock the data directory ${directory}`, reason);
  }
  // Without its text a refusal names no process, on a full disk for one; the lock stands.
  await writeFile(pidPath, `${String(process.pid)}\n`).catch(() => undefined);
  return async () => {
    await rm(pidPath, { force: true });
    lock.close();
  };
}

/**
 * Who holds the lock of a directory, in words; undefined: nobody. Nothing is changed: it can be asked
 * of a disk that cannot be written, and beside a server.
 */
export async function lockHolder(directory: string): Promise<string | undefined> {
  const path = `${directory}/lock`;
  const { DatabaseSync } = await import('node:sqlite');
  try {
    const lock = new DatabaseSync(path, { readOnly: true });
    try {
      lock.exec('SELECT 1 FROM sqlite_schema');
    } finally {
      lock.close();
    }
  } catch (error) {
    // Without such a file, or with one of an earlier layout, nobody has locked anything.
    if (hasResult(error, BUSY)) return nameHolder(directory);
  }
  return undefined;
}

/** The file under an exclusive lock. @throws the engine's error. */
async function take(path: string): Promise<DatabaseSync> {
  try {
    return await openExclusively(path);
  } catch (error) {
    if (!hasResult(error, NOT_A_DATABASE)) throw error;
    // An earlier layout kept text here, which holds nothing: the file itself stays the same one.
    await truncate(path);
    return openExclusively(path);
  }
}

async function openExclusively(path: string): Promise<DatabaseSync> {
  // Not at the top: a Node too old for this program is to say so itself, and has no such module.
  const { DatabaseSync } = await import('node:sqlite');
  const lock = new DatabaseSync(path, { timeout: PATIENCE_MS });
  try {
    lock.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE');
    return lock;
  } catch (error) {
    lock.close();
    throw error;
  }
}

function inUse(directory: string, holder: string): RaftError {
  const text = `the data directory ${directory} is in use by ${holder}`;
  return new RaftError('EBUSY', `${text}; stop that server or use another directory`);
}

async function nameHolder(directory: string): Promise<string> {
  const pid = (await readFile(pidPathIn(directory), 'utf8').catch(() => '')).trim();
  return pid === '' ? 'another process' : `process ${pid}`;
}

const pidPathIn = (directory: string): string => `${directory}/lock.pid`;

function hasResult(error: unknown, code: number): boolean {
  // Not `instanceof Error`: the engine's errors may come from another realm (tests).
  return (
    typeof error === 'object' && error !== null && 'errcode' in error && error.errcode === code
  );
}
