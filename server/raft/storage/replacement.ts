// A planned reset can replace a member's data with a data directory that was staged inside its own.
import { RaftError } from '../../../common/model/error.ts';
import type { FileSystem } from './fs/file-system.ts';
import { readIdentity } from './meta/identity-file.ts';
import type { Identity, IdentityStorage } from './meta/identity-storage.ts';
import { readDisk } from './read-disk.ts';
import { exchangeData, makeSafetyCopy } from './safety-copy.ts';
import { storageError } from './storage-error.ts';

/** The folder of a data directory that holds the staged one, under the hash of its plan. */
export const REPLACEMENT_FOLDER = 'replacement';

/** The steps that a running node takes. Each is idempotent. */
export type Replacement = {
  /** @throws RaftError ENOENT if nothing is staged; ESTALE if another program has filled the disk. */
  readonly check: (planHash: string) => Promise<void>;
  /** Writes all that the next start and a rollback need. @throws as `check`, ENOSPC or EIO. */
  readonly prepare: (planHash: string) => Promise<void>;
  readonly discard: (planHash: string) => Promise<void>;
};

export function replacementOf(
  fileSystem: FileSystem,
  dataPath: string,
  identity: IdentityStorage,
): Replacement {
  const check = async (planHash: string): Promise<void> => {
    await stagedIdentity(fileSystem, stagedPath(dataPath, planHash));
    await checkStillEmpty(fileSystem, dataPath, identity.current());
  };
  return {
    check,
    prepare: async (planHash) => {
      await check(planHash);
      await makeSafetyCopy(fileSystem, dataPath, planHash, []);
    },
    discard: async (planHash) => {
      const path = stagedPath(dataPath, planHash);
      if ((await fileSystem.stat(path)) === undefined) return;
      // Without its identity, the remains of an interrupted removal do not count as staged.
      await fileSystem.remove(`${path}/identity.json`);
      await fileSystem.remove(path);
    },
  };
}

export function stagedPath(dataPath: string, planHash: string): string {
  return `${dataPath}/${REPLACEMENT_FOLDER}/${planHash}`;
}

/**
 * Commits a reset whose replacement is due. The identity changes last, so that the next start
 * resumes after a crash. It keeps its incarnation, by which clients recognize a rollback.
 *
 * @throws RaftError EIO or ENOSPC.
 */
export async function installReplacement(
  fileSystem: FileSystem,
  dataPath: string,
  identity: IdentityStorage,
): Promise<void> {
  const { prepared, lineage: former } = identity.current();
  if (prepared?.replacement !== 'due') return;
  const { planHash, lineage, voters, term, lastLog } = prepared;
  const source = stagedPath(dataPath, planHash);
  const planned = { planHash, from: former ?? lineage, lastLog, phase: 'committed' } as const;
  try {
    const { clusterId } = await stagedIdentity(fileSystem, source);
    await exchangeData(fileSystem, dataPath, { planHash, source });
    await identity.update({
      clusterId,
      lineage,
      joined: true,
      bound: false,
      reset: { voters, term, planned: { ...planned, isReplaced: true } },
      prepared: undefined,
      conflict: undefined,
    });
  } catch (error) {
    throw storageError(`cannot install ${source}; restart the server to resume`, error);
  }
}

async function stagedIdentity(fileSystem: FileSystem, path: string): Promise<Identity> {
  const identity = await readIdentity(fileSystem, path);
  if (identity !== undefined) return identity;
  throw new RaftError('ENOENT', `no data is staged in ${path}; stage the backup first`);
}

/** A backup tool may fill a volume under a running server, which then still reports it as empty. */
async function checkStillEmpty(
  fileSystem: FileSystem,
  dataPath: string,
  own: Identity,
): Promise<void> {
  if (own.lineage !== undefined) return;
  const { identity, log, snapshot, corruption } = await readDisk(fileSystem, dataPath);
  const isEmpty = log.lastIndex === 0 && snapshot === undefined && corruption === '';
  if (isEmpty && identity.incarnation === own.incarnation) return;
  const cause = `another program has written data to ${dataPath} since the server started`;
  throw new RaftError('ESTALE', `${cause}; let it finish, and restart the server`);
}
