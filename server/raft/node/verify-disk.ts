import { LogIndex } from '../../../common/model/ids.ts';
import { checksumText, crc32c } from '../../../common/files/crc32c.ts';
import { asRaftError, messageOf } from '../../../common/model/error.ts';
import type { NodeStorage } from '../storage/node-storage.ts';
import type { SnapshotFile, SnapshotReader } from '../storage/snapshot/snapshot-storage.ts';
import type { StateMachine } from './state-machine.ts';

/** The amount verified between two yields to the event loop. */
const CHUNK_BYTES = 1_048_576;

type Validator = Pick<StateMachine, 'validateSnapshot'>;

/**
 * Verifies the log entries `first`..`last` and the newest snapshot of a running node, without
 * modifying them. Returns a description of the first problem, or '' if there is none.
 *
 * @throws RaftError EAGAIN if no file descriptor is free, which says nothing about the disk.
 */
export async function verifyDisk(
  { log, snapshots, scrub }: NodeStorage,
  { first, last }: { readonly first: LogIndex; readonly last: LogIndex },
  stateMachine: Validator,
): Promise<string> {
  try {
    await verifyLog(log, first, last);
    // The log reads through open files, so it does not notice that one was deleted or replaced.
    const corruption = await scrub?.verifyLog(() => Promise.resolve());
    if (corruption !== undefined) return corruption.description;
    const reader = await snapshots?.open();
    return reader === undefined ? '' : await verifySnapshot(reader, stateMachine);
  } catch (error) {
    if (isInconclusive(error)) throw error;
    return asRaftError(error).message;
  }
}

function isInconclusive(error: unknown): boolean {
  return asRaftError(error).code === 'EAGAIN';
}

async function verifyLog(log: NodeStorage['log'], first: LogIndex, last: LogIndex): Promise<void> {
  let from = first;
  while (from <= last) {
    const entries = await log.read({ from, to: last, bytesMax: CHUNK_BYTES });
    const end = entries?.at(-1);
    // The entries were compacted meanwhile.
    if (end === undefined) return;
    from = LogIndex(end.id.index + 1);
  }
}

/** Verifies the checksums and the content of a snapshot like `verifyDisk`, and closes `reader`. */
export async function verifySnapshot(
  reader: SnapshotReader,
  stateMachine: Validator,
): Promise<string> {
  try {
    for (const file of reader.files) {
      const corruption = await verifyFile(reader, file);
      if (corruption !== '') return corruption;
    }
    await stateMachine.validateSnapshot?.(reader);
    return '';
  } catch (error) {
    if (isInconclusive(error)) throw error;
    return `${reader.path}: ${messageOf(error)}`;
  } finally {
    await reader.close();
  }
}

async function verifyFile(reader: SnapshotReader, file: SnapshotFile): Promise<string> {
  const { name, size, checksum } = file;
  const path = `${reader.path}/${name}`;
  let found = 0;
  let sum = 0;
  for (;;) {
    const chunk = await reader.read(name, found, CHUNK_BYTES);
    if (chunk.length === 0) break;
    sum = crc32c(chunk, sum);
    found += chunk.length;
  }
  if (found !== size) return `${path}: its size is ${found}, not ${size}`;
  return checksum === '' || checksumText(sum) === checksum
    ? ''
    : `${path}: its checksum does not match`;
}
