import type { Dirent } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { GetReplicaResponse } from '../../proto/gen/raft/v1/cli.ts';
import { RaftError, type NodeStatus } from '../raft/index.ts';
import { inspectedDisk } from '../raft/node/inspected-disk.ts';
import { lockHolder } from '../raft/storage/fs/directory-lock.ts';
import { readIdentity } from '../raft/storage/meta/identity-file.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { readDisk } from '../raft/storage/read-disk.ts';
import { replicaToWire } from '../raft/admin/replica-status.ts';
import { packageVersion } from '../version.ts';

/** What one data directory holds: as a node would say it of itself, and as GetReplica tells it. */
export type InspectedDirectory = {
  /** Empty when the disk does not say. */
  readonly group: string;
  readonly status: NodeStatus;
  readonly replica: GetReplicaResponse;
};

/** Every data directory has one of these, also one that braft has written. */
const MARKS = ['identity.json', 'raft_meta'];
const RESTORE_ORDER = 'restore.json';
const NAMES_SHOWN_MAX = 5;

/**
 * Reads what is in the data path of a server that does not run, group by group, and changes nothing.
 *
 * @throws RaftError ENOENT, EINVAL, EIO when there is no data of a server; EBUSY when one runs there.
 */
export async function inspectDataPath(
  dataPath: string,
): Promise<readonly ({ readonly group: string } & GetReplicaResponse)[]> {
  const groups: ({ readonly group: string } & GetReplicaResponse)[] = [];
  for (const directory of await dataDirectories(resolve(dataPath))) {
    await checkUnused(directory);
    const { group, replica } = await inspectDirectory(directory);
    // One that has started meanwhile may have changed what was read.
    await checkUnused(directory);
    groups.push({ group, ...replica });
  }
  return groups;
}

/** Reads the data directory of one group, where nobody writes. @throws RaftError EINVAL. */
export async function inspectDirectory(directory: string): Promise<InspectedDirectory> {
  const content = await readDisk(nodeFileSystem, directory);
  const { status, damage } = await inspectedDisk(content);
  const facts = { version: packageVersion(), damage, verified: true, stateHash: undefined };
  const { group, peer } = content.identity;
  const replica = { ...replicaToWire(status, facts), peerId: peer, state: 'INSPECT' };
  return { group, status, replica };
}

/** The path itself, or the folders of several groups in it. */
async function dataDirectories(dataPath: string): Promise<readonly string[]> {
  const entries = await entriesIn(dataPath);
  const names = entries.map(({ name }) => name).sort();
  if (hasMark(names)) return [dataPath];
  const groups: string[] = [];
  for (const entry of entries) {
    const path = join(dataPath, entry.name);
    // What cannot be read is no group's: a server would not have started either.
    if (entry.isDirectory() && hasMark(await readdir(path).catch(() => []))) groups.push(path);
  }
  if (groups.length > 0) return groups.sort();
  throw new RaftError('EINVAL', noDataText(dataPath, names));
}

function hasMark(names: readonly string[]): boolean {
  return names.some((name) => MARKS.includes(name));
}

function noDataText(dataPath: string, names: readonly string[]): string {
  if (names.length === 0) return `${dataPath} is empty: no server has started on it`;
  if (names.includes(RESTORE_ORDER)) {
    return `${dataPath} is prepared from a backup, and no server has started on it yet`;
  }
  const more = names.length > NAMES_SHOWN_MAX ? ', ...' : '';
  const found = `${names.slice(0, NAMES_SHOWN_MAX).join(', ')}${more}`;
  const advice = 'give the --data_path of a server';
  return `${dataPath} is no data directory: it has neither ${MARKS.join(' nor ')}, but ${found}; ${advice}`;
}

async function entriesIn(path: string): Promise<readonly Dirent[]> {
  try {
    return await readdir(path, { withFileTypes: true });
  } catch (cause) {
    const code = cause instanceof Error && 'code' in cause ? cause.code : undefined;
    if (code === 'ENOENT') throw new RaftError('ENOENT', `there is no folder ${path}`, { cause });
    if (code === 'ENOTDIR') {
      throw new RaftError('EINVAL', `${path} is no folder: give the --data_path of a server`);
    }
    throw new RaftError('EIO', `${path} cannot be read: ${String(code ?? cause)}`, { cause });
  }
}

/** @throws RaftError EBUSY that says how to ask the server instead. */
async function checkUnused(directory: string): Promise<void> {
  const holder = await lockHolder(directory);
  if (holder === undefined) return;
  const identity = await readIdentity(nodeFileSystem, directory).catch(() => undefined);
  const { group = 'GROUP', peer = 'PEER' } = identity ?? {};
  const advice = `ask it: atomic admin get_replica --group=${group} --peer=${peer}`;
  throw new RaftError('EBUSY', `a server runs on ${directory} (${holder}); ${advice}`);
}
