import type { Dirent } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { NEWEST_FORMAT } from '../../common/counters/format.ts';
import { withoutFileSystemEntries } from '../../common/backup/empty-directory.ts';
import { RESTORE_REQUEST_FILE } from '../../common/backup/manifest.ts';
import type { GetReplicaResponse } from '../../proto/gen/raft/v1/cli.ts';
import { systemErrorCode } from '../../common/model/error.ts';
import { RaftError, type NodeStatus } from '../raft/index.ts';
import { validateSnapshotFiles } from '../atomic/snapshot/files.ts';
import { inspectedDisk } from '../raft/node/inspected-disk.ts';
import { lockHolder } from '../raft/storage/fs/directory-lock.ts';
import { readIdentity } from '../raft/storage/meta/identity-file.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { hasLostDurableMark, LOST_MARK_MESSAGE } from '../raft/storage/lost-mark.ts';
import { readDisk } from '../raft/storage/read-disk.ts';
import { replicaToWire } from '../raft/admin/replica-status.ts';
import { divergenceOnDisk } from './corruption-marker.ts';
import { packageVersion } from '../../common/process/version.ts';
import { isAccessDenial } from '../../common/files/access-denial.ts';

/** The contents of a data directory, both as a node status and as a GetReplica response. */
export type InspectedDirectory = {
  /** Empty if the directory does not record its group. */
  readonly group: string;
  readonly status: NodeStatus;
  readonly replica: GetReplicaResponse;
};

/** The summary of one group's data on disk. */
export type InspectedGroup = { readonly group: string } & GetReplicaResponse;

/** Every data directory, including one written by braft, contains one of these files. */
const MARKER_FILES = ['identity.json', 'raft_meta'];
const NAMES_SHOWN_MAX = 5;

/**
 * Reads each group in the data path of a stopped server, without modifying anything.
 *
 * @throws RaftError ENOENT, EINVAL or EIO if there is no server data; EBUSY if a server is using
 * it; EACCES if a file may not be read.
 */
export async function inspectDataPath(dataPath: string): Promise<readonly InspectedGroup[]> {
  const groups: InspectedGroup[] = [];
  for (const directory of await dataDirectories(resolve(dataPath))) {
    await checkUnused(directory);
    const { group, replica } = await inspectDirectory(directory);
    if (isAccessDenial(replica.corruption)) {
      throw new RaftError('EACCES', `${replica.corruption}; give this user permission to read it`);
    }
    // Check again: a server that started in the meantime may have changed the files.
    await checkUnused(directory);
    groups.push({ group, ...replica });
  }
  return groups;
}

/**
 * Reads one group's data directory, which must not be in use.
 *
 * @throws RaftError EINVAL if it has an older or a newer format.
 */
export async function inspectDirectory(directory: string): Promise<InspectedDirectory> {
  const content = await readDisk(nodeFileSystem, directory, validateSnapshotFiles);
  const { status, corruption: onDisk } = await inspectedDisk(content, NEWEST_FORMAT);
  const { incarnation } = content.identity;
  const disk = { incarnation, snapshotIndex: content.snapshot?.lastIncluded.index ?? 0 };
  const corruption = onDisk === '' ? await divergenceOnDisk(directory, disk) : onDisk;
  const facts = { version: packageVersion(), corruption, verified: true, stateHash: undefined };
  const { group, peer } = content.identity;
  const replica = { ...replicaToWire(status, facts), peerId: peer, state: 'INSPECT' };
  if (await hasLostDurableMark(nodeFileSystem, directory)) {
    const problem = { kind: 'LogEndUnverified', peer: '', message: LOST_MARK_MESSAGE };
    replica.problems.push({ ...problem, active: true });
  }
  return { group, status, replica };
}

/** Returns the path itself if it is a data directory, otherwise its per-group subdirectories. */
export async function dataDirectories(dataPath: string): Promise<readonly string[]> {
  const entries = await entriesIn(dataPath);
  const names = withoutFileSystemEntries(entries.map(({ name }) => name)).sort();
  if (hasMarkerFile(names)) return [dataPath];
  const groups: string[] = [];
  for (const entry of entries) {
    const path = join(dataPath, entry.name);
    // Skip unreadable directories: a server could not have used them either.
    if (entry.isDirectory() && hasMarkerFile(await readdir(path).catch(() => [])))
      groups.push(path);
  }
  if (groups.length > 0) return groups.sort();
  throw new RaftError('EINVAL', noDataText(dataPath, names));
}

function hasMarkerFile(names: readonly string[]): boolean {
  return names.some((name) => MARKER_FILES.includes(name));
}

function noDataText(dataPath: string, names: readonly string[]): string {
  if (names.length === 0) return `${dataPath} is empty: no server has started on it`;
  if (names.includes(RESTORE_REQUEST_FILE)) {
    return `${dataPath} is prepared from a backup, and no server has started on it yet`;
  }
  const more = names.length > NAMES_SHOWN_MAX ? ', ...' : '';
  const found = `${names.slice(0, NAMES_SHOWN_MAX).join(', ')}${more}`;
  const advice = 'give the --data-path of a server';
  return `${dataPath} is not a data directory: it has neither ${MARKER_FILES.join(' nor ')}, but ${found}; ${advice}`;
}

async function entriesIn(path: string): Promise<readonly Dirent[]> {
  try {
    return await readdir(path, { withFileTypes: true });
  } catch (cause) {
    const code = systemErrorCode(cause);
    if (code === 'ENOENT') throw new RaftError('ENOENT', `there is no folder ${path}`, { cause });
    if (code === 'ENOTDIR') {
      throw new RaftError('EINVAL', `${path} is not a folder: give the --data-path of a server`);
    }
    throw new RaftError('EIO', `${path} cannot be read: ${code || String(cause)}`, { cause });
  }
}

/**
 * @param remedy - default: the command that queries the running server.
 * @throws RaftError EBUSY if the directory is in use.
 */
export async function checkUnused(directory: string, remedy?: string): Promise<void> {
  const holder = await lockHolder(directory);
  if (holder === undefined) return;
  const identity = await readIdentity(nodeFileSystem, directory).catch(() => undefined);
  const { group = 'GROUP', peer = 'PEER' } = identity ?? {};
  const advice =
    remedy ?? `query it with: atomic admin get_replica --group=${group} --peer=${peer}`;
  throw new RaftError('EBUSY', `a server is running on ${directory} (${holder}); ${advice}`);
}
