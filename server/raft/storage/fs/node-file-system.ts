import { constants, fdatasync, readSync, statfsSync, writeSync } from 'node:fs';
import * as fs from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { FileHandle, FileSystem } from './file-system.ts';
import { systemErrorCode } from '../../../../common/model/error.ts';
import { DIRECTORY_MODE, FILE_MODE } from '../../../../common/files/file-modes.ts';
import { lacksDescriptors } from '../storage-error.ts';

const syncData = promisify(fdatasync);

const { O_CREAT, O_NOFOLLOW, O_RDONLY, O_RDWR, O_TRUNC } = constants;

/** O_NOFOLLOW: a symbolic link in a snapshot could expose files outside the data directory. */
const FLAGS = {
  read: O_RDONLY | O_NOFOLLOW,
  write: O_RDWR | O_NOFOLLOW,
  create: O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW,
} as const;

const DESCRIPTOR_RETRY_MS = 50;
const DESCRIPTOR_RETRIES_MAX = 600;

/**
 * Retries `call` for 30 seconds while no file descriptor is free. The gRPC port closes connections
 * meanwhile, so the shortage need not fail a write and stop the node.
 */
async function withDescriptor<Result>(call: () => Promise<Result>): Promise<Result> {
  for (let retries = 0; ; retries++) {
    try {
      return await call();
    } catch (error) {
      if (!lacksDescriptors(error) || retries === DESCRIPTOR_RETRIES_MAX) throw error;
    }
    await setTimeout(DESCRIPTOR_RETRY_MS);
  }
}

/** The local file system. */
export const nodeFileSystem: FileSystem = {
  async open(path, mode) {
    return new NodeFile(await withDescriptor(() => fs.open(path, FLAGS[mode], FILE_MODE)));
  },
  async makeDirectory(path) {
    // Not `recursive`: that mode can loop forever where directories cannot be created.
    await fs.mkdir(path, DIRECTORY_MODE).catch((error: unknown) => {
      if (systemErrorCode(error) !== 'EEXIST') throw error;
    });
  },
  async list(path) {
    return (await withDescriptor(() => fs.readdir(path))).sort();
  },
  async stat(path) {
    try {
      const found = await fs.stat(path);
      return { size: found.size, directory: found.isDirectory() };
    } catch (error) {
      if (systemErrorCode(error) === 'ENOENT') return undefined;
      throw error;
    }
  },
  readFile: (path) => withDescriptor(() => fs.readFile(path)),
  rename: (from, to) => fs.rename(from, to),
  link: (from, to) => fs.link(from, to),
  remove: (path) => withDescriptor(() => fs.rm(path, { recursive: true, force: true })),
  async syncDirectory(path) {
    await using handle = await withDescriptor(() => fs.open(path, 'r'));
    await handle.sync();
  },
  freeBytes(path) {
    try {
      const { blocks, bavail, bsize, files, ffree } = statfsSync(path);
      // A file system without a limit reports a total of 0.
      if (files > 0 && ffree === 0) return 0;
      return blocks > 0 ? bavail * bsize : Infinity;
    } catch {
      // The next write reports a failing disk.
      return Infinity;
    }
  },
};

/** An open file. Page cache reads and writes are synchronous; syncs run in the thread pool. */
class NodeFile implements FileHandle {
  readonly #handle: fs.FileHandle;

  constructor(handle: fs.FileHandle) {
    this.#handle = handle;
  }

  async size(): Promise<number> {
    return (await this.#handle.stat()).size;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    let done = 0;
    while (done < target.length) {
      const rest = target.length - done;
      const { bytesRead } = await this.#handle.read(target, done, rest, position + done);
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return done;
  }

  readNow(target: Uint8Array, position: number): number {
    let done = 0;
    while (done < target.length) {
      const count = readSync(this.#handle.fd, target, done, target.length - done, position + done);
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  writeNow(bytes: Uint8Array, position: number): void {
    let done = 0;
    while (done < bytes.length) {
      done += writeSync(this.#handle.fd, bytes, done, bytes.length - done, position + done);
    }
  }

  sync(): Promise<void> {
    return syncData(this.#handle.fd);
  }

  truncate(size: number): Promise<void> {
    return this.#handle.truncate(size);
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
