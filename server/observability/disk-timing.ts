import { performance } from 'node:perf_hooks';
import type { FileSystem } from '../raft/storage/fs/file-system.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';

/**
 * Wraps the local file system to report the duration of each sync of a file under `directory` that was
 * opened in `write` mode. Files that are written whole and then renamed are not timed, because they
 * do not delay requests.
 */
export function timedFileSystem({
  directory,
  onSync,
}: {
  directory: string;
  onSync: (durationMs: number) => void;
}): FileSystem {
  return {
    ...nodeFileSystem,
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
