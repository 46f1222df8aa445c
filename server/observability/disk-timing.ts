import { performance } from 'node:perf_hooks';
import type { FileSystem } from '../raft/storage/fs/file-system.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';

/**
 * Wraps the local file system to report the duration of each sync of a file under `directory` that was
 * opened in `write` mode. Files that are written whole and then renamed are not timed, because they
 * do not delay requests. The sync of a directory, which completes such a write, is reported separately.
 */
export function timedFileSystem({
  directory,
  onSync,
  onDirectorySync,
}: {
  directory: string;
  onSync: (durationMs: number) => void;
  onDirectorySync?: (durationMs: number) => void;
}): FileSystem {
  return {
    ...nodeFileSystem,
    syncDirectory: async (path) => {
      const startMs = performance.now();
      await nodeFileSystem.syncDirectory(path);
      onDirectorySync?.(performance.now() - startMs);
    },
    open: async (path, mode) => {
      const file = await nodeFileSystem.open(path, mode);
      if (mode !== 'write' || !path.startsWith(`${directory}/`)) return file;
      const sync = file.sync.bind(file);
      file.sync = async () => {
        const startMs = performance.now();
        await sync();
        onSync(performance.now() - startMs);
      };
      return file;
    },
  };
}
