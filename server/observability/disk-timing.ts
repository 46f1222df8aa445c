import { performance } from 'node:perf_hooks';
import type { FileSystem } from '../raft/storage/fs/file-system.ts';
import { forwardingFile, forwardingFileSystem } from '../raft/storage/fs/forwarding.ts';

/**
 * Wraps a file system to report the duration of each sync of a file under `directory` that was
 * opened in `write` mode. Files that are written whole and then renamed are not timed, because they
 * do not delay requests.
 */
export function timedFileSystem(
  fileSystem: FileSystem,
  { directory, onSync }: { directory: string; onSync: (durationMs: number) => void },
): FileSystem {
  return {
    ...forwardingFileSystem(fileSystem),
    open: async (path, mode) => {
      const file = await fileSystem.open(path, mode);
      if (mode !== 'write' || !path.startsWith(`${directory}/`)) return file;
      const sync = async (): Promise<void> => {
        const startMs = performance.now();
        await file.sync();
        onSync(performance.now() - startMs);
      };
      return { ...forwardingFile(file), sync };
    },
  };
}
