import type { FileHandle, FileSystem } from '../../../server/raft/storage/fs/file-system.ts';

/**
 * Returns a plain object that delegates to `fileSystem`, so that a wrapper can override methods.
 */
export function forwardingFileSystem(fileSystem: FileSystem): FileSystem {
  return {
    open: (path, mode) => fileSystem.open(path, mode),
    makeDirectory: (path) => fileSystem.makeDirectory(path),
    list: (path) => fileSystem.list(path),
    stat: (path) => fileSystem.stat(path),
    readFile: (path) => fileSystem.readFile(path),
    rename: (from, to) => fileSystem.rename(from, to),
    link: (from, to) => fileSystem.link(from, to),
    remove: (path) => fileSystem.remove(path),
    syncDirectory: (path) => fileSystem.syncDirectory(path),
    freeBytes: (path) => fileSystem.freeBytes(path),
  };
}

/** Returns a plain object that delegates to `file`, so that a wrapper can override methods. */
export function forwardingFile(file: FileHandle): FileHandle {
  return {
    size: () => file.size(),
    read: (target, position) => file.read(target, position),
    readNow: (target, position) => file.readNow(target, position),
    writeNow: (bytes, position) => {
      file.writeNow(bytes, position);
    },
    sync: () => file.sync(),
    truncate: (size) => file.truncate(size),
    close: () => file.close(),
    [Symbol.asyncDispose]() {
      return this.close();
    },
  };
}
