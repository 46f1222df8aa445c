import {
  JOURNAL_ID_BYTES,
  wholeJournalRecords,
  type JournaledWrite,
  type JournalRecord,
} from '../encoding/journal-frame.ts';
import { RaftError } from '../../../proto/model/error.ts';
import type { FileHandle, FileSystem } from './fs/file-system.ts';
import { forwardingFile, forwardingFileSystem } from './fs/forwarding.ts';
import { damagedFile, REPLACE_MEMBER } from './storage-error.ts';

/** Where the journal of all groups below a data path is. No group's name begins with a dot. */
export const journalDirectory = (dataPath: string): string => `${dataPath}/.journal`;
export const journalPath = (dataPath: string): string => `${journalDirectory(dataPath)}/journal`;

/** In the folder of a group whose log needs a journal: the id of that journal. */
export const JOURNAL_ID_FILE = 'journal_id';

/** Whether the log of a group may be complete only together with a journal. */
export async function needsJournal(fileSystem: FileSystem, directory: string): Promise<boolean> {
  return (await fileSystem.stat(`${directory}/${JOURNAL_ID_FILE}`)) !== undefined;
}

/**
 * Makes sure that the log of a group is complete by itself.
 *
 * @throws RaftError EIO when its last entries are in a journal that is not there.
 */
export async function checkSettled(fileSystem: FileSystem, directory: string): Promise<void> {
  if (await needsJournal(fileSystem, directory)) throw journalIsMissing(directory);
}

/**
 * Puts everything that the journal below `dataPath` holds into the logs that need it, durably, and
 * removes the journal. After that the groups may be opened together or each by itself.
 *
 * @throws RaftError EIO when the journal is damaged; the file system's error.
 */
export async function settleJournal(fileSystem: FileSystem, dataPath: string): Promise<void> {
  const groups = await groupsOfJournal(fileSystem, dataPath);
  if (groups === undefined) return;
  // A journal that nobody needs may be damaged.
  const writes = groups.length === 0 ? [] : await journaledWrites(fileSystem, dataPath);
  for (const [name, ofFile] of writes) {
    const isNeeded = groups.some((directory) => name.startsWith(`${directory}/`));
    if (!isNeeded || (await fileSystem.stat(name)) === undefined) continue;
    const file = await fileSystem.open(name, 'write');
    try {
      await writeAgain(file, ofFile);
      await file.sync();
    } finally {
      await file.close();
    }
  }
  await Promise.all(
    groups.map(async (directory) => {
      await fileSystem.remove(`${directory}/${JOURNAL_ID_FILE}`);
      await fileSystem.syncDirectory(directory);
    }),
  );
  await fileSystem.remove(journalPath(dataPath));
  await fileSystem.syncDirectory(journalDirectory(dataPath));
}

/**
 * The files of a group whose log needs the journal below `dataPath`, as the next start will find them; for
 * whoever only reads. To open one throws what keeps a server from that start.
 */
export function settledFileSystem(
  fileSystem: FileSystem,
  dataPath: string,
  directory: string,
): FileSystem {
  const settled = async (): Promise<ReadonlyMap<string, readonly JournaledWrite[]>> => {
    const groups = await groupsOfJournal(fileSystem, dataPath);
    if (groups?.includes(directory) !== true) throw journalIsMissing(directory);
    return journaledWrites(fileSystem, dataPath);
  };
  let journal: ReturnType<typeof settled> | undefined;
  return {
    ...forwardingFileSystem(fileSystem),
    open: async (path, mode) => {
      journal ??= settled();
      const writes = (await journal).get(path) ?? [];
      const file = await fileSystem.open(path, mode);
      const read = async (target: Uint8Array, position: number): Promise<number> => {
        const count = await file.read(target, position);
        putInto(target, position, writes);
        return count;
      };
      return { ...forwardingFile(file), read };
    },
  };
}

function journalIsMissing(directory: string): RaftError {
  const text = `the last entries of ${directory} are in a journal that it shared with other groups`;
  const advice = 'bring the folder back to where that is';
  return new RaftError('EIO', `${text}; ${advice}, or ${REPLACE_MEMBER}`);
}

/** The folders of the groups that need the journal below `dataPath`; undefined: there is no journal. */
async function groupsOfJournal(
  fileSystem: FileSystem,
  dataPath: string,
): Promise<readonly string[] | undefined> {
  const path = journalPath(dataPath);
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  const id = await idOf(fileSystem, path);
  const groups: string[] = [];
  for (const name of await fileSystem.list(dataPath)) {
    // Of the file system, and closed to all but its administrator.
    if (name === 'lost+found') continue;
    const directory = `${dataPath}/${name}`;
    if ((await fileSystem.stat(directory))?.directory !== true) continue;
    if (!(await needsJournal(fileSystem, directory))) continue;
    const needed = await fileSystem.readFile(`${directory}/${JOURNAL_ID_FILE}`);
    if (Buffer.compare(needed, id) === 0) groups.push(directory);
  }
  return groups;
}

async function idOf(fileSystem: FileSystem, path: string): Promise<Uint8Array> {
  const id = new Uint8Array(JOURNAL_ID_BYTES);
  const file = await fileSystem.open(path, 'read');
  try {
    await file.read(id, 0);
  } finally {
    await file.close();
  }
  return id;
}

/** What was written to each file, in order, as far as the file itself may lack it. */
async function journaledWrites(
  fileSystem: FileSystem,
  dataPath: string,
): Promise<ReadonlyMap<string, readonly JournaledWrite[]>> {
  const path = journalPath(dataPath);
  const records = wholeJournalRecords(await fileSystem.readFile(path));
  const writes = new Map<string, JournaledWrite[]>();
  for (const file of neededOf(records, path).flatMap(({ files }) => files)) {
    const name = `${dataPath}/${file.path}`;
    if (file.settled) writes.delete(name);
    if (file.writes.length === 0) continue;
    const before = writes.get(name) ?? [];
    before.push(...file.writes);
    writes.set(name, before);
  }
  return writes;
}

/** Only the last record can be torn, and that one was promised to nobody. */
function neededOf(records: readonly JournalRecord[], path: string): readonly JournalRecord[] {
  const inOrder = records.toSorted((a, b) => a.sequence - b.sequence);
  const last = inOrder.at(-1);
  if (last === undefined) return [];
  const needed = inOrder.filter(({ sequence }) => sequence >= last.neededFrom);
  if (needed.length === last.sequence - last.neededFrom + 1) return needed;
  throw damagedFile(
    path,
    'a record is missing between others, in which each group here had a part',
  );
}

/** In one piece: there may be very many, mostly one behind the other. */
async function writeAgain(file: FileHandle, writes: readonly JournaledWrite[]): Promise<void> {
  const start = writes.reduce((least, { position }) => Math.min(least, position), Infinity);
  const end = writes.reduce((most, it) => Math.max(most, it.position + it.content.length), start);
  const bytes = new Uint8Array(end - start);
  await file.read(bytes, start);
  putInto(bytes, start, writes);
  file.writeNow(bytes, start);
}

/** Puts what was written into a part of a file that begins at `start`. */
function putInto(part: Uint8Array, start: number, writes: readonly JournaledWrite[]): void {
  for (const { position, content } of writes) {
    const from = Math.max(start, position);
    const to = Math.min(start + part.length, position + content.length);
    if (from < to) part.set(content.subarray(from - position, to - position), from - start);
  }
}
