import type { FileSystem } from './fs/file-system.ts';
import { forwardingFileSystem } from './fs/forwarding.ts';
import type { Journal } from './journal.ts';
import { JOURNAL_ID_FILE } from './journal-recovery.ts';
import { JournaledFile } from './journaled-file.ts';
import { replaceFile } from './meta/meta-file.ts';
import { parseSegmentName } from './log/segment.ts';

/** The same file system, where the segments of all logs below `dataPath` share the syncs of `journal`. */
export function journaledFileSystem(
  fileSystem: FileSystem,
  dataPath: string,
  journal: Journal,
): FileSystem {
  const open = new Set<JournaledFile>();
  const marked = new Set<string>();
  const nameIn = (path: string): string => path.slice(dataPath.length).replace(/^\//, '');
  /** From its first write on a group needs the journal, wherever its folder may go. */
  const markGroupOf = async (path: string): Promise<void> => {
    const [group = ''] = nameIn(path).split('/');
    if (marked.has(group)) return;
    await replaceFile(fileSystem, `${dataPath}/${group}/${JOURNAL_ID_FILE}`, journal.id);
    marked.add(group);
  };
  return {
    ...forwardingFileSystem(fileSystem),
    rename: async (from, to) => {
      const file = [...open].find(({ path }) => path === nameIn(from));
      await file?.settle();
      await fileSystem.rename(from, to);
      if (file !== undefined) file.path = nameIn(to);
    },
    open: async (path, mode) => {
      const isSegment = parseSegmentName(path.slice(path.lastIndexOf('/') + 1)) !== undefined;
      if (mode !== 'write' || !isSegment) return fileSystem.open(path, mode);
      await markGroupOf(path);
      const file = await fileSystem.open(path, mode);
      const journaled = new JournaledFile(file, nameIn(path), {
        journal,
        onClose: () => open.delete(journaled),
      });
      open.add(journaled);
      return journaled;
    },
  };
}
