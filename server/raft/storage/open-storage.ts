import { makeDurableDirectory } from './fs/durable-directory.ts';
import type { FileSystem } from './fs/file-system.ts';
import { observeSyncs } from './fs/sync-progress.ts';
import { hasLostDurableMark, LOST_MARK_MESSAGE } from './lost-mark.ts';
import type { NodeStorage } from './node-storage.ts';
import { replacementOf, installReplacement } from './replacement.ts';
import type { StorageScrub } from './storage-scrub.ts';
import { storageError } from './storage-error.ts';
import { openIdentity, type IdentityFile } from './meta/identity-file.ts';
import type { LogStorage } from './log/log-storage.ts';
import { openRaftMeta } from './meta/raft-meta-file.ts';
import { keepReserve, settleExchange } from './meta/reserve.ts';
import { makeSafetyCopy, removeSafetyCopy, restoreSafetyCopy } from './safety-copy.ts';
import { SegmentedLog, type SegmentedLogOptions } from './log/segmented-log.ts';
import { SnapshotDirectory } from './snapshot/snapshot-directory.ts';
import type { SnapshotStorage } from './snapshot/snapshot-storage.ts';

/** The small files that a member must be able to replace on a full volume. */
const RESERVED_FILES = ['identity.json', 'raft_meta/raft_meta', 'log/log_meta', 'log/durable'];

export type StorageOptions = {
  /** Holds log/, raft_meta/, snapshot/ (as braft's example lays them out) and identity.json. */
  readonly dataPath: string;
  readonly group: string;
  readonly peer: string;
  /** If empty, the cluster ID is adopted from the first leader. */
  readonly clusterId?: string;
  readonly generateIncarnation: () => string;
  /** The size at which a log segment is closed. Default: 8 MiB. */
  readonly segmentBytesMax?: number;
  /** Whether log writes are synced. Default: true. */
  readonly sync?: boolean;
  readonly clock?: SegmentedLogOptions['clock'];
  /** Starts even if this member's vote was lost. Default: false. */
  readonly acceptLostVote?: boolean;
  /** Receives a warning if the log's durable mark was lost. Opening the log saves a new one. */
  readonly onLostDurableMark?: (message: string) => void;
  /** Locks the directory against other servers. Only tests omit it. */
  readonly lock?: (directory: string) => Promise<() => Promise<void>>;
};

/** The open log, term and vote, snapshots and identity of one node. */
export type OpenStorage = Required<NodeStorage>;

/**
 * Opens a data directory, which may be new, written by this program or written by braft.
 *
 * @throws RaftError EBUSY if it is in use; EINVAL if it belongs to another group, peer or cluster
 * or has another format; EIO if it is corrupt or unreadable.
 */
export async function openStorage(disk: FileSystem, options: StorageOptions): Promise<OpenStorage> {
  const { fileSystem, syncProgress } = observeSyncs(disk);
  const { dataPath, acceptLostVote = false } = options;
  await makeDurableDirectory(fileSystem, dataPath);
  const unlock = await options.lock?.(dataPath);
  let opened: LogStorage | undefined;
  try {
    for (const name of RESERVED_FILES) await settleExchange(fileSystem, `${dataPath}/${name}`);
    // Check the identity first, so that another member's directory is never modified.
    const isKnown = (await fileSystem.stat(`${dataPath}/identity.json`)) !== undefined;
    const known = isKnown ? await identifyRestored(fileSystem, options) : undefined;
    // A member has acknowledged entries and cast votes, so its log and vote must exist.
    const isMember = known?.current().joined === true;
    await reportLostMark(fileSystem, options);
    const log = await openLog(fileSystem, options, isMember);
    opened = log;
    const snapshots = await SnapshotDirectory.open(fileSystem, `${dataPath}/snapshot`);
    const { lastLogTerm, hasData } = entriesOf(log, snapshots);
    const evidence = { lastLogTerm, mayHaveVoted: isMember || hasData, acceptLostVote };
    const meta = await openRaftMeta(fileSystem, `${dataPath}/raft_meta`, evidence);
    const identity = known ?? (await identityIn(fileSystem, options, hasData));
    for (const name of RESERVED_FILES) await keepReserve(fileSystem, `${dataPath}/${name}`);
    const close = async (): Promise<void> => {
      await log.close();
      // Finish pending writes before unlocking: another server may take the directory next.
      await identity.settled?.();
      await unlock?.();
    };
    const safetyCopy = (planHash: string): Promise<void> =>
      makeSafetyCopy(fileSystem, dataPath, planHash);
    const dropSafetyCopy = (planHash: string): Promise<void> =>
      removeSafetyCopy(fileSystem, dataPath, planHash);
    const scrub = scrubOf({ log, meta, snapshots, identity });
    const replacement = replacementOf(fileSystem, dataPath, identity);
    return {
      log,
      meta,
      snapshots,
      identity,
      scrub,
      safetyCopy,
      dropSafetyCopy,
      replacement,
      syncProgress,
      close,
    };
  } catch (error) {
    await opened?.close();
    await unlock?.();
    throw error;
  }
}

async function reportLostMark(
  fileSystem: FileSystem,
  { dataPath, onLostDurableMark }: StorageOptions,
): Promise<void> {
  if (onLostDurableMark === undefined) return;
  if (await hasLostDurableMark(fileSystem, dataPath)) onLostDurableMark(LOST_MARK_MESSAGE);
}

function scrubOf({
  log,
  meta,
  snapshots,
  identity,
}: {
  readonly log: SegmentedLog;
  readonly meta: Awaited<ReturnType<typeof openRaftMeta>>;
  readonly snapshots: SnapshotDirectory;
  readonly identity: IdentityFile;
}): StorageScrub {
  return {
    repairMetadata: async (onCorrupt) => {
      try {
        // Repair the identity first: it makes the next start notice that other files are missing.
        await identity.repair(onCorrupt);
        await meta.repair(onCorrupt);
        await log.repairMetadata(onCorrupt);
      } catch (error) {
        throw storageError('cannot repair the metadata', error);
      }
    },
    verifyLog: (pace) => log.verify(pace),
    retireSegment: (index) => log.retireSegment(index),
    hasIntactMeta: (snapshot) => snapshots.hasIntactMeta(snapshot),
    markCorrupt: (snapshot) => snapshots.markCorrupt(snapshot),
    isSnapshotCorrupt: () => snapshots.isCorrupt(),
  };
}

function entriesOf({ recovered: log }: LogStorage, { recovered: snapshot }: SnapshotStorage) {
  const lastLogTerm = log.termRuns.at(-1)?.term ?? snapshot?.lastIncluded.term ?? 0;
  return { lastLogTerm, hasData: log.lastIndex > 0 || snapshot !== undefined };
}

/** Opens an existing identity, after completing any pending commit or rollback of a planned reset. */
async function identifyRestored(
  fileSystem: FileSystem,
  options: StorageOptions,
): Promise<IdentityFile> {
  const { dataPath } = options;
  const identify = (directory: string): Promise<IdentityFile> =>
    identityIn(fileSystem, { ...options, dataPath: directory }, true);
  const identity = await identify(dataPath);
  await installReplacement(fileSystem, dataPath, identity);
  const planned = identity.current().reset?.planned;
  if (planned?.phase !== 'undoing') return identity;
  const { planHash } = planned;
  await restoreSafetyCopy(fileSystem, dataPath, { planHash, identify });
  return identify(dataPath);
}

/** Opens or creates the directory's identity. */
function identityIn(fileSystem: FileSystem, options: StorageOptions, hasData: boolean) {
  const { dataPath, clusterId = '' } = options;
  return openIdentity(fileSystem, dataPath, { ...options, clusterId, hasData });
}

function openLog(
  fileSystem: FileSystem,
  options: StorageOptions,
  mustExist: boolean,
): Promise<SegmentedLog> {
  const { dataPath, segmentBytesMax = 8_388_608, sync = true, clock } = options;
  const logOptions = { segmentBytesMax, sync, mustExist, clock };
  return SegmentedLog.open(fileSystem, `${dataPath}/log`, logOptions);
}
