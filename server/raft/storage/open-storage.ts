import { makeDurableDirectory } from './fs/durable-directory.ts';
import type { FileSystem } from './fs/file-system.ts';
import { rejectJournaledLog } from './legacy-journal.ts';
import { openIdentity } from './meta/identity-file.ts';
import type { IdentityStorage } from './meta/identity-storage.ts';
import type { LogStorage } from './log/log-storage.ts';
import type { MetaStorage } from './meta/meta-storage.ts';
import { openRaftMeta } from './meta/raft-meta-file.ts';
import { makeSafetyCopy, removeSafetyCopy, restoreSafetyCopy } from './safety-copy.ts';
import { SegmentedLog } from './log/segmented-log.ts';
import { SnapshotDirectory } from './snapshot/snapshot-directory.ts';
import type { SnapshotStorage } from './snapshot/snapshot-storage.ts';

export type StorageOptions = {
  /** Holds log/, raft_meta/, snapshot/ (as braft's example lays them out) and identity.json. */
  readonly dataPath: string;
  readonly group: string;
  readonly peer: string;
  /** Empty: adopted from the first leader. */
  readonly clusterId?: string;
  readonly drawIncarnation: () => string;
  /** 8 MiB by default. */
  readonly segmentBytesMax?: number;
  /** True by default. */
  readonly sync?: boolean;
  /** Starts although the vote of this member is lost; false by default. */
  readonly acceptLostVote?: boolean;
  /** Keeps other servers out; absent: nobody else can be there (tests). */
  readonly lock?: (directory: string) => Promise<() => Promise<void>>;
};

/** Everything one node keeps on disk, open. */
export type OpenStorage = {
  readonly log: LogStorage;
  readonly meta: MetaStorage;
  readonly snapshots: SnapshotStorage;
  readonly identity: IdentityStorage;
  /** Copies what makes this disk a member, for the roll-back of a plan. */
  readonly safetyCopy: (planHash: string) => Promise<void>;
  /** Forgets the copy that was made when the same plan was prepared before. */
  readonly dropSafetyCopy: (planHash: string) => Promise<void>;
  close(): Promise<void>;
};

/**
 * Opens a data directory, which may be new, ours, or written by braft.
 *
 * @throws RaftError EBUSY (in use), EINVAL (another group, peer, cluster or a newer format), EIO
 *   (damaged or unreadable, with file and remedy).
 */
export async function openStorage(
  fileSystem: FileSystem,
  options: StorageOptions,
): Promise<OpenStorage> {
  const { dataPath, acceptLostVote = false } = options;
  await makeDurableDirectory(fileSystem, dataPath);
  const unlock = await options.lock?.(dataPath);
  const identify = identifier(fileSystem, options);
  let opened: LogStorage | undefined;
  try {
    await rejectJournaledLog(fileSystem, dataPath);
    // Whose directory it is comes first: nothing of somebody else's may be touched.
    const isKnown = (await fileSystem.stat(`${dataPath}/identity.json`)) !== undefined;
    const known = isKnown ? await identifyRestored(fileSystem, options) : undefined;
    // Members promise things by their log and their vote: neither may be missing.
    const isMember = known?.current().joined === true;
    const log = await openLog(fileSystem, options, isMember);
    opened = log;
    const snapshots = await SnapshotDirectory.open(fileSystem, `${dataPath}/snapshot`);
    const { lastLogTerm, hasData } = entriesOf(log, snapshots);
    const history = { lastLogTerm, mayHaveVoted: isMember || hasData, acceptLostVote };
    const meta = await openRaftMeta(fileSystem, `${dataPath}/raft_meta`, history);
    const identity = known ?? (await identify(hasData));
    const close = async (): Promise<void> => {
      await log.close();
      // What is written later would be written to a directory that may be somebody else's by then.
      await identity.settled?.();
      await unlock?.();
    };
    const safetyCopy = (planHash: string): Promise<void> =>
      makeSafetyCopy(fileSystem, dataPath, planHash);
    const dropSafetyCopy = (planHash: string): Promise<void> =>
      removeSafetyCopy(fileSystem, dataPath, planHash);
    return { log, meta, snapshots, identity, safetyCopy, dropSafetyCopy, close };
  } catch (error) {
    await opened?.close();
    await unlock?.();
    throw error;
  }
}

function entriesOf({ recovered: log }: LogStorage, { recovered: snapshot }: SnapshotStorage) {
  const lastLogTerm = log.termRuns.at(-1)?.term ?? snapshot?.lastIncluded.term ?? 0;
  return { lastLogTerm, hasData: log.lastIndex > 0 || snapshot !== undefined };
}

/** The identity of a directory that has one; a planned reset that is being undone is undone first. */
async function identifyRestored(
  fileSystem: FileSystem,
  options: StorageOptions,
): Promise<IdentityStorage> {
  const { dataPath } = options;
  const identify = (directory: string): Promise<IdentityStorage> =>
    identifier(fileSystem, { ...options, dataPath: directory })(true);
  const identity = await identify(dataPath);
  const planned = identity.current().reset?.planned;
  if (planned?.phase !== 'undoing') return identity;
  const { planHash } = planned;
  await restoreSafetyCopy(fileSystem, dataPath, { planHash, identify });
  return identify(dataPath);
}

/** Opens the identity of a directory that holds data, or is still empty. */
function identifier(
  fileSystem: FileSystem,
  options: StorageOptions,
): (hasData: boolean) => Promise<IdentityStorage> {
  const { dataPath, group, peer, clusterId = '', drawIncarnation } = options;
  return (hasData) =>
    openIdentity(fileSystem, dataPath, { group, peer, clusterId, drawIncarnation, hasData });
}

function openLog(
  fileSystem: FileSystem,
  options: StorageOptions,
  mustExist: boolean,
): Promise<SegmentedLog> {
  const { dataPath, segmentBytesMax = 8_388_608, sync = true } = options;
  return SegmentedLog.open(fileSystem, `${dataPath}/log`, { segmentBytesMax, sync, mustExist });
}
