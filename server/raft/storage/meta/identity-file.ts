import { Incarnation, Lineage } from '../../../../proto/model/ids.ts';
import { RaftError } from '../../../../proto/model/error.ts';
import type { FileSystem } from '../fs/file-system.ts';
import type { Identity, IdentityStorage } from './identity-storage.ts';
import { parseOrder, parseReset } from './identity-reset.ts';
import { replaceFile } from './meta-file.ts';
import { jsonChecksum, sealedJson } from '../../../../proto/model/sealed-json.ts';
import { damagedFile } from '../storage-error.ts';

/** The values from which a new data directory's identity is created. */
export type FreshIdentity = {
  readonly group: string;
  readonly peer: string;
  /** If empty, the cluster ID is adopted from the first leader. */
  readonly clusterId: string;
  /** Generates a random incarnation. */
  readonly drawIncarnation: () => string;
  /** The directory already holds data, written by braft or by a build without identity files. */
  readonly hasData: boolean;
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
): Promise<IdentityStorage> {
  const save = (identity: Identity): Promise<void> =>
    replaceFile(fileSystem, pathIn(directory), sealedJson(identity));
  const found = await readIdentity(fileSystem, directory);
  if (found !== undefined) checkOwner(directory, found, fresh);
  let current = found ?? firstIdentity(fresh);
  if (found === undefined) await save(current);
  // Updates are serialized, because concurrent updates could overwrite each other.
  let tail: Promise<void> = Promise.resolve();
  const update: IdentityStorage['update'] = (changes) => {
    tail = tail.then(async () => {
      const merged = { ...current, ...changes };
      const formatVersion = Math.max(merged.formatVersion, formatVersionFor(merged));
      const changed = { ...merged, formatVersion };
      await save(changed);
      current = changed;
    });
    return tail;
  };
  return { current: () => current, update, settled: () => tail.catch(() => undefined) };
}

/**
 * Reads a directory's identity, or returns undefined if it has none.
 *
 * @throws RaftError EIO if the file is corrupt; EINVAL if its format is too new.
 */
export async function readIdentity(
  fileSystem: FileSystem,
  directory: string,
): Promise<Identity | undefined> {
  const path = pathIn(directory);
  if ((await fileSystem.stat(path)) === undefined) return undefined;
  return parse(path, await fileSystem.readFile(path));
}

const pathIn = (directory: string): string => `${directory}/identity.json`;

/** Returns the initial identity of a data directory. */
export function firstIdentity({
  group,
  peer,
  clusterId,
  drawIncarnation,
  hasData,
}: FreshIdentity): Identity {
  return {
    clusterId,
    group,
    peer,
    incarnation: Incarnation(drawIncarnation()),
    lineage: undefined,
    bound: false,
    joined: hasData,
    reset: undefined,
    supersededBy: undefined,
    prepared: undefined,
    formatVersion: 1,
  };
}

function checkOwner(directory: string, identity: Identity, asked: FreshIdentity): void {
  const belongs = `the data directory ${directory} belongs to`;
  const remedy = 'use another directory, or start the server with the matching settings';
  if (identity.group !== asked.group) {
    const text = `${belongs} group ${identity.group}, not ${asked.group}; ${remedy}`;
    throw new RaftError('EINVAL', text);
  }
  if (identity.peer !== asked.peer) {
    const text = `${belongs} peer ${identity.peer}, not ${asked.peer}; ${remedy}`;
    throw new RaftError('EINVAL', text);
  }
  const { clusterId } = identity;
  if (asked.clusterId !== '' && clusterId !== '' && clusterId !== asked.clusterId) {
    const text = `${belongs} cluster ${clusterId}, not ${asked.clusterId}; ${remedy}`;
    throw new RaftError('EINVAL', text);
  }
}

function parse(path: string, bytes: Uint8Array): Identity {
  const { crc32c: checksum, ...content } = parseObject(path, bytes);
  if (checksum !== undefined && checksum !== jsonChecksum(content)) {
    throw damagedFile(path, 'its checksum does not match');
  }
  checkFormatVersion(path, content['formatVersion']);
  const identity = parseFields(path, content);
  // Files written before there was a checksum hold exactly the fields that were known then.
  const unknown = Object.keys(content).find((name) => !(name in identity));
  if (checksum === undefined && unknown !== undefined) {
    throw damagedFile(path, `"${unknown}" is no field of it`);
  }
  return identity;
}

function parseObject(path: string, bytes: Uint8Array): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return { ...(Object(value) as Record<string, unknown>) };
  } catch (cause) {
    throw damagedFile(path, 'it is not JSON', cause);
  }
}

function checkFormatVersion(path: string, formatVersion: unknown): void {
  if (typeof formatVersion !== 'number' || formatVersion <= FORMAT_VERSION_MAX) return;
  const what = `format version ${String(formatVersion)}`;
  throw new RaftError('EINVAL', `${path} has ${what}, which this program cannot read; upgrade it`);
}

function parseFields(path: string, content: Record<string, unknown>): Identity {
  const wrong = (name: string): RaftError =>
    damagedFile(path, `"${name}" is missing or not as it should be`);
  const text = (name: string): string => {
    const field = content[name];
    if (typeof field === 'string') return field;
    throw wrong(name);
  };
  const flag = (name: string): boolean => {
    const field = content[name];
    if (typeof field === 'boolean') return field;
    throw wrong(name);
  };
  const { formatVersion, loyalMs } = content;
  if (loyalMs !== undefined && typeof loyalMs !== 'number') throw wrong('loyalMs');
  if (typeof formatVersion !== 'number') throw wrong('formatVersion');
  const reset = parseReset(content['reset']);
  if (reset === 'damaged') throw wrong('reset');
  const prepared = parseOrder(content['prepared']);
  if (prepared === 'damaged') throw wrong('prepared');
  return {
    clusterId: text('clusterId'),
    group: text('group'),
    peer: text('peer'),
    incarnation: Incarnation(text('incarnation')),
    lineage: 'lineage' in content ? Lineage(text('lineage')) : undefined,
    bound: flag('bound'),
    joined: flag('joined'),
    reset,
    supersededBy: 'supersededBy' in content ? Lineage(text('supersededBy')) : undefined,
    prepared,
    ...(loyalMs !== undefined && { loyalMs }),
    formatVersion,
  };
}

/** Reset state needs format 2: a version that ignored it would use the old configuration. */
function formatVersionFor({ reset, prepared, supersededBy }: Identity): number {
  const isPlain = [reset, prepared, supersededBy].every((one) => one === undefined);
  return isPlain ? 1 : FORMAT_VERSION_MAX;
}

const FORMAT_VERSION_MAX = 2;
