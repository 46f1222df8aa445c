import { basename, resolve } from 'node:path';
import { shortLineage } from '../../common/model/lineage-path.ts';
import { NEWEST_FORMAT } from '../../common/counters/format.ts';
import type { BackupSource } from '../../common/backup/manifest.ts';
import { messageOf } from '../../common/model/error.ts';
import { stateFileOf } from '../atomic/snapshot/files.ts';
import type { AtomicState } from '../atomic/state/atomic-state.ts';
import { AtomicStateMachine } from '../atomic/state-machine.ts';
import type { Proposal } from '../atomic/proposal.ts';
import { ANY_PEER, LogIndex, RaftError, Term, type LogId, type NodeStatus } from '../raft/index.ts';
import { membersOf } from '../raft/core/configuration.ts';
import type { LogEntry } from '../raft/core/entry.ts';
import { EntryIterator } from '../raft/node/entry-iterator.ts';
import { inspectedDisk } from '../raft/node/inspected-disk.ts';
import type { DiskContent } from '../raft/storage/disk-content.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { hasLostDurableMark } from '../raft/storage/lost-mark.ts';
import { readIdentity } from '../raft/storage/meta/identity-file.ts';
import { openStoredSnapshot, readStoredEntries } from '../raft/storage/read-data.ts';
import { readDisk } from '../raft/storage/read-disk.ts';
import { divergenceOnDisk } from './corruption-marker.ts';
import { checkUnused, dataDirectories } from './inspect-disk.ts';

/** The group of a directory that records none, as in braft's example. */
const DEFAULT_GROUP = 'Atomic';

export type ReplayOptions = {
  /** Required if the data path holds several groups. */
  readonly group: string | undefined;
  /** Accepts a directory that is known to be outdated, or whose log is only partly readable. */
  readonly allowStale: boolean;
};

/** As `replayState`, but returns the state as the files of a backup. */
export async function replayDataPath(
  dataPath: string,
  options: ReplayOptions,
): Promise<BackupSource> {
  const { description, state } = await replayState(dataPath, options);
  return { description, files: [stateFileOf(state)] };
}

/**
 * Loads the snapshot of a stopped member and applies its whole log, without modifying the directory.
 * Entries that are not known to be committed are included, because the leader may have acknowledged
 * them before this member learned of the commit. Needs as much memory as the member did.
 *
 * @throws RaftError if the directory is in use, empty, corrupt, of another format or known to be outdated.
 */
export async function replayState(
  dataPath: string,
  options: ReplayOptions,
): Promise<Pick<BackupSource, 'description'> & { readonly state: AtomicState }> {
  const directory = await directoryOf(resolve(dataPath), options.group);
  await checkNotChanging(directory);
  const content = await readDisk(nodeFileSystem, directory);
  const group = groupOf(directory, content, options.group);
  const { status, corruption } = await inspectedDisk(content, NEWEST_FORMAT);
  const doubt = corruption === '' ? await outdatedReason(directory, status) : corruption;
  if (doubt !== undefined && !options.allowStale) {
    const remedy = 'back up another member, or pass --allow-stale to save what can be read';
    throw new RaftError(
      'ESTALE',
      `${directory} may lack acknowledged writes (${doubt}); ${remedy}`,
    );
  }
  const range = { to: status.lastIndex, mayEndEarly: corruption !== '' };
  const { stateMachine, last } = await replay(directory, range);
  // Check again: a server that started in the meantime may have changed the files.
  await checkNotChanging(directory);
  const { committedIndex } = content;
  const { clusterId, lineage } = status.identity;
  const logEndUnverified = await hasLostDurableMark(nodeFileSystem, directory);
  return {
    description: {
      group,
      ...(clusterId !== '' && { clusterId }),
      ...(lineage !== undefined && { lineage }),
      lastIncludedIndex: last.index,
      lastIncludedTerm: last.term,
      consistency: doubt === undefined ? 'offline' : 'stale',
      ...(committedIndex < last.index && { firstUnconfirmedIndex: committedIndex + 1 }),
      ...(logEndUnverified && { logEndUnverified }),
    },
    state: stateMachine.state,
  };
}

/** A member in a history conflict may keep running, because it accepts no entries. */
async function checkNotChanging(directory: string): Promise<void> {
  const identity = await readIdentity(nodeFileSystem, directory).catch(() => undefined);
  if (identity?.conflict !== undefined) return;
  await checkUnused(
    directory,
    'back it up with --peer, or stop it if its volume is not being deleted',
  );
}

async function directoryOf(dataPath: string, group: string | undefined): Promise<string> {
  const directories = await dataDirectories(dataPath);
  const found =
    directories.length === 1 ? directories[0] : directories.find((one) => basename(one) === group);
  if (found !== undefined) return found;
  const names = directories.map((one) => basename(one)).join(', ');
  throw new RaftError('EINVAL', `${dataPath} holds the groups ${names}; choose one with --group`);
}

function groupOf(directory: string, { identity }: DiskContent, named: string | undefined): string {
  if (identity.group === '') return named ?? DEFAULT_GROUP;
  if (named === undefined || named === identity.group) return identity.group;
  const text = `${directory} belongs to group ${identity.group}, not ${named}`;
  throw new RaftError('EINVAL', `${text}; correct --group`);
}

/** Returns the evidence on an intact disk that its state is not the group's, if any. */
async function outdatedReason(directory: string, status: NodeStatus): Promise<string | undefined> {
  const { peer, configuration, snapshotIndex } = status;
  const { incarnation, supersededBy } = status.identity;
  if (supersededBy !== undefined) {
    return `the group continued as lineage ${shortLineage(supersededBy)} without this member`;
  }
  const divergence = await divergenceOnDisk(directory, { incarnation, snapshotIndex });
  if (divergence !== '') return divergence;
  const members = new Set(membersOf(configuration.configuration));
  // A directory of braft does not record its peer.
  const isKnown = peer !== ANY_PEER && members.size > 0;
  return isKnown && !members.has(peer) ? 'it is not a member of its group' : undefined;
}

async function replay(
  directory: string,
  { to, mayEndEarly }: { readonly to: LogIndex; readonly mayEndEarly: boolean },
): Promise<{ readonly stateMachine: AtomicStateMachine; readonly last: LogId }> {
  const stateMachine = new AtomicStateMachine();
  let last = await loadSnapshot(stateMachine, directory);
  const from = LogIndex(last.index + 1);
  const batches = readStoredEntries(nodeFileSystem, directory, { from, to });
  for await (const entries of mayEndEarly ? untilError(batches) : batches) {
    await apply(stateMachine, entries);
    last = entries.at(-1)?.id ?? last;
  }
  if (last.index > 0) return { stateMachine, last };
  throw new RaftError('ENODATA', `${directory} holds no usable entries; back up another member`);
}

/** Returns the last entry of the snapshot, or index 0 if there is no snapshot. */
async function loadSnapshot(stateMachine: AtomicStateMachine, directory: string): Promise<LogId> {
  try {
    const snapshot = await openStoredSnapshot(nodeFileSystem, directory);
    if (snapshot === undefined) return { index: LogIndex(0), term: Term(0) };
    await stateMachine.onSnapshotLoad(snapshot);
    return snapshot.meta.lastIncluded;
  } catch (cause) {
    const text = `cannot load the snapshot in ${directory} (${messageOf(cause)})`;
    throw new RaftError('EIO', `${text}; back up another member`, { cause });
  }
}

async function apply(
  stateMachine: AtomicStateMachine,
  entries: readonly LogEntry[],
): Promise<void> {
  const commands = entries.filter((entry) => entry.kind === 'data');
  const iterator = new EntryIterator<Proposal>(commands, () => undefined);
  await stateMachine.onApply(iterator);
  const failure = iterator.rollback();
  if (failure === undefined) return;
  const text = `cannot replay entry ${failure.first} (${failure.reason})`;
  throw new RaftError('ESTATEMACHINE', `${text}; back up another member`);
}

async function* untilError<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
  try {
    yield* items;
  } catch {
    // The caller has accepted that the log is corrupt, and the manifest says where it ends.
  }
}
