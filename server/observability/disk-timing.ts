import { performance } from 'node:perf_hooks';
import type { FileSystem } from '../raft/storage/fs/file-system.ts';
import { forwardingFile, forwardingFileSystem } from '../raft/storage/fs/forwarding.ts';

/**
 * The same file system, which also tells how long each sync of a file under `directory` took that
 * was opened to be written on. Files that are made whole and then renamed hold nobody up.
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
