import { access, constants, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import type { DatabaseSync } from 'node:sqlite';
import { RaftError } from '../../../../common/model/error.ts';
import { FILE_MODE } from '../../../../common/files/file-modes.ts';
import { storageError } from '../storage-error.ts';

/** SQLite result codes. */
const BUSY = 5;
const NOT_A_DATABASE = 26;
/** How long to wait for the lock: `lockHolder` briefly takes a shared lock on the same file. */
const LOCK_TIMEOUT_MS = 200;

/**
 * Locks a data directory against a second server. Takes an exclusive kernel lock on the file `lock`
 * through SQLite, because Node has no other file locking API. The kernel releases the lock when the
 * process exits. The process ID is written to `lock.pid` for error messages.
 *
 * @returns a function that releases the lock.
 * @throws RaftError EBUSY with the process that holds the lock; EIO.
 */
export async function lockDirectory(directory: string): Promise<() => Promise<void>> {
  const path = `${directory}/lock`;
  const pidPath = pidPathIn(directory);
  let lock: DatabaseSync;
  try {
    lock = await acquire(path);
  } catch (error) {
    if (hasResult(error, BUSY)) throw inUse(directory, await describeHolder(directory));
    // SQLite's error gives no cause. If the directory is not writable, report that instead.
    const reason: unknown = await access(directory, constants.W_OK).then(
      () => error,
      (cause: unknown) => cause,
    );
    throw storageError(`cannot lock the data directory ${directory}`, reason);
  }
  // The PID only improves an error message, so a failed write (a full disk) is ignored.
  await writeFile(pidPath, `${process.pid}\n`, { mode: FILE_MODE }).catch(() => undefined);
  return async () => {
    await rm(pidPath, { force: true });
    lock.close();
  };
}

/**
 * Describes the process that holds the lock on a directory, or returns undefined if it is not
 * locked. Writes nothing, so it works on a read-only disk and while a server runs.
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
    // Any other error means that the lock file is missing or corrupt: not locked.
    if (hasResult(error, BUSY)) return describeHolder(directory);
  }
  return undefined;
}

/** Opens the lock file exclusively. Throws SQLite's error on failure. */
async function acquire(path: string): Promise<DatabaseSync> {
  // SQLite would create the file readable by all, and any reader can hold the lock. It also reports
  // a failure. An existing file is not opened, because closing it would release this process's lock.
  await writeFile(path, '', { flag: 'wx', mode: FILE_MODE }).catch(() => undefined);
  try {
    return await openExclusively(path);
  } catch (error) {
    if (!hasResult(error, NOT_A_DATABASE)) throw error;
    // A corrupt lock file must not keep the server from starting. Truncating
    // keeps the inode, and so any lock on it.
    await truncate(path);
    return openExclusively(path);
  }
}

async function openExclusively(path: string): Promise<DatabaseSync> {
  // Imported lazily: an old Node lacks this module and must reach the version check first.
  const { DatabaseSync } = await import('node:sqlite');
  const lock = new DatabaseSync(path, { timeout: LOCK_TIMEOUT_MS });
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

async function describeHolder(directory: string): Promise<string> {
  const pid = (await readFile(pidPathIn(directory), 'utf8').catch(() => '')).trim();
  return pid === '' ? 'another process' : `process ${pid}`;
}

const pidPathIn = (directory: string): string => `${directory}/lock.pid`;

function hasResult(error: unknown, code: number): boolean {
  // Not `instanceof Error`: under Jest, SQLite's errors come from another realm.
  return (
    typeof error === 'object' && error !== null && 'errcode' in error && error.errcode === code
  );
}
