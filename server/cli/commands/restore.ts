import { randomBytes } from 'node:crypto';
import { Command, Option } from 'commander';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  RESTORE_ID_PATTERN,
  RESTORE_RECORD_FILE,
  RESTORE_REQUEST_FILE,
  restoreRequestSchema,
  type RestoreRequest,
} from '../../../proto/backup/manifest.ts';
import { groupNameRejection } from '../../../proto/model/group-name.ts';
import { parsePeers, peersText } from '../../../proto/model/peer-id.ts';
import { unsealedJson } from '../../../proto/model/sealed-json.ts';
import { BackupError } from '../backup/backup-error.ts';
import { saveBackup, stageBackup, warningsOf } from '../backup/backup.ts';
import { findBackup } from '../backup/catalog.ts';
import { stagingWriter } from '../backup/directory-store.ts';
import { withCommandError } from '../exit-code.ts';
import { jsonOf, type Terminal } from '../terminal.ts';
import { locationOf, withStorageFlags, type StorageFlags } from './storage-flags.ts';
import { terminationLogOption, withTerminationLog, type BackupOutcome } from './termination-log.ts';

type RestoreFlags = StorageFlags & {
  readonly from?: string;
  readonly fromDataPath?: string;
  readonly allowStale?: boolean;
  readonly dataPath: string;
  readonly restoreId?: string;
  readonly conf?: string;
  readonly clusterId?: string;
  readonly group?: string;
  readonly json?: boolean;
  readonly terminationLog?: string;
};

/** The fields of a request that describe the new group. */
type NewGroup = Pick<RestoreRequest, 'restoreId' | 'voters' | 'newClusterId'>;

type RestoreRun = {
  readonly flags: RestoreFlags;
  readonly newGroup: NewGroup;
  readonly signal: AbortSignal;
};

type StagedBackup = BackupOutcome & {
  readonly manifest: RestoreRequest;
  /** True if the directory already had this restore. */
  readonly isRepeated: boolean;
};

/** The limit of the server's --cluster_id. */
const CLUSTER_ID_LENGTH_MAX = 200;

/**
 * Creates `atomic admin restore`, which stages a backup. The server completes the restore at
 * startup.
 */
export function restoreCommand(terminal: Terminal): Command {
  const offline = new Option('--from-data-path <folder>', 'the directory of a stopped server');
  const stale = new Option('--allow-stale', 'accept a data directory that is known to be outdated');
  const command = withStorageFlags(new Command('restore'))
    .description(
      'Verify a backup and copy it into an empty data directory, offline. A server started ' +
        'on that directory begins a new lineage with the values of the backup. Repeating the ' +
        'command with the same restore ID is safe, also after a server has started.',
    )
    .option(
      '--from <location>',
      "a backup, or a folder of one cluster's backups for the newest; a directory or s3://BUCKET/PREFIX",
    )
    .addOption(offline.conflicts('from'))
    .addOption(stale.conflicts('from'))
    .requiredOption('--data-path <folder>', 'data directory of the new server')
    .option('--restore-id <id>', 'required: the same on all members, and new for every restore')
    .option('--conf <peers>', "the new voters; default: the server's --conf")
    .option('--cluster-id <id>', "the new cluster ID; default: the server's --cluster_id")
    .option('--group <name>', "name of the group; default: the backup's")
    .addOption(terminationLogOption())
    .option('--json', 'print JSON');
  return command.action(async () => {
    const flags = command.opts<RestoreFlags>();
    const staged = await withCommandError('restore', () =>
      withTerminationLog(flags.terminationLog, () =>
        restore({ flags, newGroup: newGroupOf(flags), signal: terminal.stopSignal() }),
      ),
    );
    const { location, manifest: request, warnings, isRepeated } = staged;
    for (const warning of warnings) terminal.warn(`atomic: warning: ${warning}`);
    const state = isRepeated ? 'unchanged; this restore ID already restored' : 'ready to start';
    terminal.print(
      flags.json === true
        ? jsonOf({ dataPath: flags.dataPath, location, ...request })
        : `${flags.dataPath}: ${state} group ${request.group} from log index ${request.lastIncludedIndex} of ${location}`,
    );
  });
}

async function restore(run: RestoreRun): Promise<StagedBackup> {
  const previous = await repeatedRestore(run);
  const request = previous ?? (await stage(run));
  const { source: location, warnings = [] } = request;
  return {
    location,
    manifest: request,
    warnings: [...warnings, ...warningsOf(request)],
    isRepeated: previous !== undefined,
  };
}

/** Returns the directory's restore if it has the requested ID. */
async function repeatedRestore({
  flags,
  newGroup,
}: RestoreRun): Promise<RestoreRequest | undefined> {
  const previous = await previousRestore(flags.dataPath);
  if (previous === undefined || previous.restoreId !== newGroup.restoreId) return undefined;
  const isSame =
    previous.voters === newGroup.voters &&
    previous.newClusterId === newGroup.newClusterId &&
    previous.group === (flags.group ?? previous.group);
  if (isSame) return previous;
  throw new BackupError(
    'TargetNotEmpty',
    `${flags.dataPath} was restored with this restore ID, but with another --conf, --cluster-id ` +
      'or --group, so nothing was changed; choose a new directory and a new restore ID',
  );
}

function stage(run: RestoreRun): Promise<RestoreRequest> {
  const { from, fromDataPath } = run.flags;
  if (from !== undefined) return stageLocation(from, run);
  if (fromDataPath !== undefined) return stageDataPath(fromDataPath, run);
  throw new Error('give the source with --from or --from-data-path');
}

async function stageLocation(from: string, run: RestoreRun): Promise<RestoreRequest> {
  const { flags, signal } = run;
  using source = await locationOf(from, flags, signal);
  const { folder, manifest, warnings } = await findBackup(source.folder);
  const request = { ...requestOf(manifest, folder.location, run), warnings: [...warnings] };
  await using writer = await stagingWriter(flags.dataPath);
  await stageBackup(folder, writer, request);
  return request;
}

async function stageDataPath(from: string, run: RestoreRun): Promise<RestoreRequest> {
  const { flags } = run;
  const { group, allowStale = false } = flags;
  const { replayDataPath } = await import('../../data-dir/offline-backup.ts');
  const { description, files } = await replayDataPath(from, { group, allowStale });
  const request = requestOf(description, from, run);
  await using writer = await stagingWriter(flags.dataPath);
  const manifest = await saveBackup({ description: request, files }, writer);
  return { ...request, ...manifest };
}

function requestOf<T extends { readonly group: string }>(
  backup: T,
  source: string,
  { flags, newGroup }: RestoreRun,
) {
  // The new group must not inherit the cluster ID: retention would delete the original's backups.
  return {
    ...backup,
    clusterId: undefined,
    group: flags.group ?? backup.group,
    source,
    ...newGroup,
  };
}

function newGroupOf({ restoreId, conf, clusterId, group }: RestoreFlags): NewGroup {
  checkRestoreId(restoreId);
  const rejection = group === undefined ? undefined : groupNameRejection(group);
  if (rejection !== undefined) throw new Error(`--group: ${rejection}`);
  if (clusterId === '' || (clusterId?.length ?? 0) > CLUSTER_ID_LENGTH_MAX) {
    throw new Error(`--cluster-id must have 1 to ${CLUSTER_ID_LENGTH_MAX} characters`);
  }
  return { restoreId, newClusterId: clusterId, voters: conf === undefined ? conf : votersOf(conf) };
}

function votersOf(conf: string): string {
  const parsed = parsePeers(conf);
  if (!parsed.ok) throw new Error(`--conf: ${parsed.reason}`);
  if (parsed.peers.size === 0) throw new Error('--conf: give at least one voter');
  return peersText(parsed.peers);
}

function checkRestoreId(restoreId: string | undefined): asserts restoreId is string {
  if (restoreId !== undefined && RESTORE_ID_PATTERN.test(restoreId)) return;
  const problem =
    restoreId === undefined ? 'is required' : 'must have 1 to 64 letters, digits, "-" or "_"';
  const example = `${new Date().toISOString().slice(0, 10)}-${randomBytes(4).toString('hex')}`;
  throw new Error(
    `--restore-id ${problem}. Give the same ID to all members of this restore and never use it ` +
      'again, so that members of another restore cannot join. If this is the first member, use ' +
      `--restore-id=${example}`,
  );
}

/**
 * Returns the restore that is staged in a data directory, or from which its server started.
 * Returns undefined if there is none or it is unreadable; the directory then counts as occupied.
 */
async function previousRestore(dataPath: string): Promise<RestoreRequest | undefined> {
  // In this order, because a starting server renames the request to the record.
  const staged = await requestIn(dataPath, RESTORE_REQUEST_FILE);
  if (staged !== undefined || !existsSync(join(dataPath, 'identity.json'))) return staged;
  return requestIn(dataPath, RESTORE_RECORD_FILE);
}

async function requestIn(dataPath: string, name: string): Promise<RestoreRequest | undefined> {
  try {
    return restoreRequestSchema.parse(unsealedJson(await readFile(join(dataPath, name), 'utf8')));
  } catch {
    return undefined;
  }
}
