import { isDeepStrictEqual } from 'node:util';
import { Incarnation } from '../../../../common/model/ids.ts';
import { RaftError } from '../../../../common/model/error.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { isIntact } from '../storage-error.ts';
import type { OnCorruptFile } from '../storage-scrub.ts';
import type { Identity, IdentityStorage } from './identity-storage.ts';
import { decodeIdentity, encodeIdentity } from './identity-format.ts';
import { replaceFile } from './meta-file.ts';
import { keepReserve } from './reserve.ts';

/** The values from which a new data directory's identity is created. */
export type FreshIdentity = {
  readonly group: string;
  readonly peer: string;
  /** If empty, the cluster ID is adopted from the first leader. */
  readonly clusterId: string;
  readonly generateIncarnation: () => string;
  /** The directory already holds data, written by braft. */
  readonly hasData: boolean;
};

/** An open identity file. `repair` rewrites it if it differs from memory. */
export type IdentityFile = IdentityStorage & {
  readonly repair: (onCorrupt: OnCorruptFile) => Promise<void>;
};

/**
 * Opens DIR/identity.json. If it does not exist, creates a new identity and syncs it first.
 *
 * @throws RaftError EINVAL if the directory belongs to another group, peer or cluster; EIO if the
 * file is corrupt.
 */
export async function openIdentity(
  fileSystem: FileSystem,
  directory: string,
  fresh: FreshIdentity,
): Promise<IdentityFile> {
  const save = (identity: Identity): Promise<void> =>
    replaceFile(fileSystem, pathIn(directory), encodeIdentity(identity));
  const found = await readIdentity(fileSystem, directory);
  if (found !== undefined) checkOwner(directory, found, fresh);
  let current = found ?? firstIdentity(fresh);
  if (found === undefined) await save(current);
  // Updates are serialized, because concurrent updates could overwrite each other.
  let tail: Promise<void> = Promise.resolve();
  const update: IdentityStorage['update'] = (changes) => {
    tail = tail.then(async () => {
      const changed = { ...current, ...changes };
      await save(changed);
      current = changed;
    });
    return tail;
  };
  const path = pathIn(directory);
  const matches = async (): Promise<boolean> => {
    // The file may have its fields in another order than the identity in memory.
    const stored = decodeIdentity(path, await fileSystem.readFile(path));
    return isDeepStrictEqual(stored, decodeIdentity(path, encodeIdentity(current)));
  };
  const repair: IdentityFile['repair'] = (onCorrupt) => {
    const done = tail.then(async () => {
      if (!(await isIntact(path, matches))) {
        onCorrupt(path);
        await save(current);
      }
      await keepReserve(fileSystem, path);
    });
    // Unlike a failed update, a failed repair does not fail the later updates.
    tail = tail.then(() => done.catch(() => undefined));
    return Promise.all([done, tail]).then(() => undefined);
  };
  return { current: () => current, update, repair, settled: () => tail.catch(() => undefined) };
}

/**
 * Reads a directory's identity, or returns undefined if it has none.
 *
 * @throws RaftError EIO if the file is corrupt; EINVAL if it has another format.
 */
export async function readIdentity(
  fileSystem: FileSystem,
  directory: string,
): Promise<Identity | undefined> {
  const path = pathIn(directory);
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  return decodeIdentity(path, await fileSystem.readFile(path));
}

const pathIn = (directory: string): string => `${directory}/identity.json`;

/** Returns the initial identity of a data directory. */
export function firstIdentity({
  group,
  peer,
  clusterId,
  generateIncarnation,
  hasData,
}: FreshIdentity): Identity {
  return {
    clusterId,
    group,
    peer,
    incarnation: Incarnation(generateIncarnation()),
    lineage: undefined,
    bound: false,
    joined: hasData,
    reset: undefined,
    supersededBy: undefined,
    prepared: undefined,
  };
}

function checkOwner(directory: string, identity: Identity, expected: FreshIdentity): void {
  const belongs = `the data directory ${directory} belongs to`;
  const remedy = 'use another directory, or start the server with the matching settings';
  if (identity.group !== expected.group) {
    const text = `${belongs} group ${identity.group}, not ${expected.group}; ${remedy}`;
    throw new RaftError('EINVAL', text);
  }
  if (identity.peer !== expected.peer) {
    const text = `${belongs} peer ${identity.peer}, not ${expected.peer}; ${remedy}`;
    throw new RaftError('EINVAL', text);
  }
  const { clusterId } = identity;
  if (expected.clusterId !== '' && clusterId !== '' && clusterId !== expected.clusterId) {
    const text = `${belongs} cluster ${clusterId}, not ${expected.clusterId}; ${remedy}`;
    throw new RaftError('EINVAL', text);
  }
}
