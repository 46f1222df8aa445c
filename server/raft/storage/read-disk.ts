import { LogIndex, Term } from '../../../common/model/ids.ts';
import { asRaftError } from '../../../common/model/error.ts';
import type { DiskContent } from './disk-content.ts';
import type { FileSystem } from './fs/file-system.ts';
import { firstIdentity, readIdentity } from './meta/identity-file.ts';
import { readLog } from './log/log-recovery.ts';
import { readRaftMeta } from './meta/raft-meta-file.ts';
import { readSnapshot, type ValidateSnapshot } from './snapshot/content.ts';

const UNKNOWN_MEMBER = { group: '', peer: '', clusterId: '', generateIncarnation: () => '' };

/**
 * Reads a member's data directory and verifies every checksum, without modifying anything. No
 * server may write to the directory meanwhile.
 *
 * @throws RaftError EINVAL if the directory has another format.
 */
export async function readDisk(
  fileSystem: FileSystem,
  dataPath: string,
  validateSnapshot?: ValidateSnapshot,
): Promise<DiskContent> {
  const problems: string[] = [];
  const unlessCorrupt = async <T>(read: Promise<T>): Promise<T | undefined> => {
    try {
      return await read;
    } catch (error) {
      const { code, message } = asRaftError(error);
      if (code === 'EINVAL') throw error;
      problems.push(message);
      return undefined;
    }
  };
  // Read in the order that a server uses, so that the first problem is the one it would report.
  const identity = await unlessCorrupt(readIdentity(fileSystem, dataPath));
  const isMember = identity?.joined === true;
  const { log, corruption: logProblem } = await readLog(fileSystem, `${dataPath}/log`, isMember);
  const { meta, corruption: snapshotProblem } = await readSnapshot(
    fileSystem,
    `${dataPath}/snapshot`,
    validateSnapshot,
  );
  problems.push(logProblem, snapshotProblem);
  const lastTerm = log.termRuns.at(-1)?.term ?? meta?.lastIncluded.term ?? Term(0);
  const mayHaveVoted = isMember || lastTerm > 0;
  const evidence = { lastLogTerm: lastTerm, mayHaveVoted, acceptLostVote: false };
  const hardState = await unlessCorrupt(
    readRaftMeta(fileSystem, `${dataPath}/raft_meta`, evidence),
  );
  return {
    identity: identity ?? firstIdentity({ ...UNKNOWN_MEMBER, hasData: lastTerm > 0 }),
    log,
    snapshot: meta,
    committedIndex: committedIndexOf(log, meta),
    hardState: hardState ?? { term: lastTerm, votedFor: undefined, votedIncarnation: undefined },
    corruption: problems.find((one) => one !== '') ?? '',
  };
}

function committedIndexOf(log: DiskContent['log'], snapshot: DiskContent['snapshot']): LogIndex {
  return LogIndex(Math.max(log.committedIndex ?? 0, snapshot?.lastIncluded.index ?? 0));
}
