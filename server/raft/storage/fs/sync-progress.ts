import type { FileSystem } from './file-system.ts';

/** A file system, and a number that rises whenever its oldest pending sync returns. */
export type ObservedFileSystem = {
  readonly fileSystem: FileSystem;
  readonly syncProgress: () => number;
};

/**
 * Observes the syncs of a file system. One write can take many syncs, for example when it closes a
 * segment, so its duration does not tell a slow disk from a stalled one.
 */
export function observeSyncs(inner: FileSystem): ObservedFileSystem {
  /** The numbers of the pending syncs, oldest first. */
  const pending = new Set<number>();
  let started = 0;
  const observe = (sync: Promise<void>): Promise<void> => {
    const number = started++;
    pending.add(number);
    const end = (): boolean => pending.delete(number);
    sync.then(end, end);
    return sync;
  };
  const fileSystem: FileSystem = {
    open: async (path, mode) => {
      const file = await inner.open(path, mode);
      const sync = file.sync.bind(file);
      file.sync = () => observe(sync());
      return file;
    },
    syncDirectory: (path) => observe(inner.syncDirectory(path)),
    makeDirectory: (path) => inner.makeDirectory(path),
    list: (path) => inner.list(path),
    stat: (path) => inner.stat(path),
    readFile: (path) => inner.readFile(path),
    rename: (from, to) => inner.rename(from, to),
    link: (from, to) => inner.link(from, to),
    remove: (path) => inner.remove(path),
    freeBytes: (path) => inner.freeBytes(path),
  };
  return { fileSystem, syncProgress: () => pending.values().next().value ?? started };
}
