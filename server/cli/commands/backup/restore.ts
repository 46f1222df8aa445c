import { randomBytes } from 'node:crypto';
import { Command, Option } from 'commander';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  isPlainName,
  RESTORE_ID_PATTERN,
  RESTORE_RECORD_FILE,
  RESTORE_REQUEST_FILE,
  restoreRequestSchema,
  type RestoreRequest,
} from '../../../../common/backup/manifest.ts';
import { raisesSchema, type Raise } from '../../../../common/backup/raise.ts';
import { messageOf } from '../../../../common/model/error.ts';
import { groupNameRejection } from '../../../../common/model/group-name.ts';
import { parsePeers, peersText } from '../../../../common/model/peer-id.ts';
import { unsealedJson } from '../../../../common/files/sealed-json.ts';
import { BackupError } from '../../../backup/backup-error.ts';
import { warningsOf } from '../../../backup/backup.ts';
import { discardUnfinishedStaging } from '../../../backup/directory-store.ts';
import { checkOwner, checkTakeover, claimDestination, type Writer } from '../../../backup/owner.ts';
import { describeContent, findBackup } from '../../../backup/selection.ts';
import {
  stageDataPath,
  stageLocation,
  type NewGroup,
  type StagingTarget,
} from '../../../backup/staging.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { jsonOf, type Terminal } from '../../terminal.ts';
import {
  locationOf,
  withOwnerFlags,
  withStorageFlags,
  type StorageFlags,
} from './storage-flags.ts';
import {
  terminationLogOption,
  withTerminationLog,
  type BackupOutcome,
  type EmptyOutcome,
} from './termination-log.ts';
import { parseJson } from '../../../../common/files/parse-json.ts';
import { sourceRanges } from '../../../backup/ranges/source-ranges.ts';
import { accessProblem } from '../../../data-dir/access.ts';
import { RESTORE_HELP } from './help.ts';

type RestoreFlags = StorageFlags &
  Writer & {
    readonly from?: string;
    readonly fromDataPath?: string;
    readonly allowStale?: boolean;
    readonly ifPresent?: boolean;
    readonly raise?: string;
    readonly into?: string;
    readonly dataPath: string;
    readonly restoreId?: string;
    readonly conf?: string;
    readonly clusterId?: string;
    readonly group?: string;
    readonly json?: boolean;
    readonly terminationLog?: string;
  };

/** `into` is the destination for the backup of the raised state. */
type Raising = {
  readonly rules: readonly Raise[];
  readonly into: string;
  readonly clusterId: string;
  readonly requiresKeyspaces: boolean;
};

type RestoreRun = {
  readonly flags: RestoreFlags;
  readonly newGroup: NewGroup;
  readonly raising: Raising | undefined;
  readonly signal: AbortSignal;
};

type StagedBackup = BackupOutcome & {
  readonly manifest: RestoreRequest;
  /** True if the directory already had this restore. */
  readonly isRepeated: boolean;
};

/** The limit of the server's --cluster-id. */
const CLUSTER_ID_LENGTH_MAX = 200;

const RAISE_EXAMPLE = '[{"keyspace":"default","prefix":"orders","amount":1000}]';

/**
 * Creates `atomic admin restore`, which stages a backup. The server completes the restore at
 * startup.
 */
export function restoreCommand(terminal: Terminal): Command {
  const offline = new Option(
    '--from-data-path <folder>',
    'restore from the data directory of a stopped server, instead of a backup',
  );
  const stale = new Option(
    '--allow-stale',
    'with --from-data-path: accept a directory that is known to be outdated',
  );
  const ifPresent = new Option(
    '--if-present',
    'succeed without restoring if --from holds no backups',
  );
  const command = withOwnerFlags(withStorageFlags(new Command('restore')))
    .description(
      'Verify a backup and copy it into an empty data directory. Run it for each member of a ' +
        'new group, before you start the servers. Repeating the command with the same restore ' +
        'ID is safe, also after a server has started.',
    )
    .addHelpText('after', RESTORE_HELP)
    .option(
      '--from <location>',
      "the backup, as a directory or s3://BUCKET/PREFIX; a destination, or one cluster's " +
        'folder in it, selects its newest backup',
    )
    .addOption(offline.conflicts('from'))
    .addOption(stale.conflicts('from'))
    .addOption(ifPresent.conflicts('fromDataPath'))
    .option(
      '--raise <json>',
      `add an amount to the restored counters with a prefix, such as ${RAISE_EXAMPLE}`,
    )
    .option(
      '--into <location>',
      'with --raise: the destination that receives a backup of the raised counters before ' +
        'they are restored',
    )
    .requiredOption('--data-path <folder>', 'data directory of the new server')
    .option(
      '--restore-id <id>',
      'a name that you choose: the same on all members, and new for every restore (required)',
    )
    .option('--conf <peers>', "the new voters; default: the server's --conf")
    .option('--cluster-id <id>', "the new cluster ID; default: the server's --cluster-id")
    .option('--group <name>', "name of the group; default: the backup's")
    .addOption(terminationLogOption())
    .option('--json', 'print JSON');
  return command.action(async () => {
    const flags = command.opts<RestoreFlags>();
    const staged = await withTerminationLog(flags.terminationLog, () =>
      restore({
        flags,
        newGroup: newGroupOf(flags),
        raising: raisingOf(flags),
        signal: terminal.stopSignal(),
      }),
    );
    report(staged, flags, terminal);
  });
}

function report(
  staged: StagedBackup | EmptyOutcome,
  { dataPath, json = false }: RestoreFlags,
  terminal: Terminal,
): void {
  if ('empty' in staged) {
    const text = `${dataPath}: nothing was restored, because ${staged.location} holds no backups`;
    terminal.print(json ? jsonOf({ dataPath, ...staged }) : text);
    return;
  }
  const { location, manifest: request, warnings, isRepeated, raised } = staged;
  for (const warning of warnings) terminal.warn(`atomic: warning: ${warning}`);
  const state = isRepeated ? 'unchanged; this restore ID already restored' : 'ready to start';
  const raises = raised && `, with ${raised.counters} counters raised in ${raised.location}`;
  terminal.print(
    json
      ? jsonOf({ dataPath, location, ...request })
      : `${dataPath}: ${state} group ${request.group} from log index ${request.lastIncludedIndex} of ${location}${raises ?? ''}`,
  );
}

async function restore(run: RestoreRun): Promise<StagedBackup | EmptyOutcome> {
  const previous = await repeatedRestore(run);
  const request = previous ?? (await stage(run));
  if ('empty' in request) return request;
  const { source, raised, warnings = [] } = request;
  const own = [...changedRaises(request, run), ...warnings];
  return {
    location: raised?.source ?? source,
    manifest: request,
    raised: raised && { counters: raised.counters, location: source, ownWarnings: own.length },
    warnings: [...own, ...warningsOf(request)],
    isRepeated: previous !== undefined,
  };
}

/**
 * Returns a warning if a server has already started with other raises than those requested.
 *
 * @throws BackupError if they differ before that, because it would serve without the requested ones.
 */
function changedRaises({ raised }: RestoreRequest, { flags, raising }: RestoreRun): string[] {
  if (isDeepStrictEqual(raised?.rules, raising?.rules)) return [];
  if (!existsSync(join(flags.dataPath, RESTORE_REQUEST_FILE))) {
    return ['the raises were changed after a server had started, and the change has no effect'];
  }
  const staged = raised === undefined ? 'no raises' : `the raises ${JSON.stringify(raised.rules)}`;
  throw new BackupError(
    'TargetNotEmpty',
    `${flags.dataPath} was already prepared with ${staged}, so nothing was changed; undo the ` +
      'change of the raises, or choose a new directory',
  );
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

async function stage(run: RestoreRun): Promise<RestoreRequest | EmptyOutcome> {
  const { flags, newGroup, raising, signal } = run;
  const { dataPath, group } = flags;
  const problem = await accessProblem(dataPath);
  if (problem !== undefined) throw new BackupError('AccessDenied', problem);
  await checkBeforeClaim(run);
  if (raising === undefined)
    return stageSource(run, { dataPath, newGroup, group, raise: undefined });
  const { into, ...task } = raising;
  using location = await locationOf(into, flags, signal);
  await claimDestination(location.folder, flags);
  const { restoreId } = newGroup;
  const raise = { ...task, destination: location.folder, restoreId, group };
  return await stageSource(run, { dataPath, newGroup, group, raise });
}

/** A cluster that cannot be restored must not lock out the one that wrote the backups. */
async function checkBeforeClaim({ flags, raising, signal }: RestoreRun): Promise<void> {
  const { from, ifPresent = false, into = ifPresent ? from : undefined } = flags;
  if (from === undefined || into === undefined) return;
  using destination = await locationOf(into, flags, signal);
  await checkTakeover(destination.folder, flags);
  const isNewOwner = await checkOwner(destination.folder, flags);
  if (!isNewOwner) return;
  using source = await locationOf(from, flags, signal);
  if (ifPresent && (await describeContent(source.folder)) === undefined) {
    // With --into, the mistyped location can also be the source.
    await checkTakeover(source.folder, flags);
    return;
  }
  const found = await findBackup(source.folder);
  if (raising?.requiresKeyspaces !== true) return;
  const { checkKeyspaces, loadState } = await import('../../../backup/raised-backup.ts');
  checkKeyspaces(await loadState(found), raising.rules);
}

async function stageSource(
  { flags, signal }: RestoreRun,
  target: StagingTarget,
): Promise<RestoreRequest | EmptyOutcome> {
  const { from, fromDataPath, allowStale = false, ifPresent = false } = flags;
  if (fromDataPath !== undefined) return stageDataPath(fromDataPath, allowStale, target);
  if (from === undefined)
    throw new ExitError('give the source with --from or --from-data-path', EXIT.badInput);
  using source = await locationOf(from, flags, signal);
  // Before the newest backup is selected, so that a former owner cannot add a later one.
  if (ifPresent && flags.into === undefined) await claimDestination(source.folder, flags);
  if (ifPresent && (await describeContent(source.folder)) === undefined) {
    await discardUnfinishedStaging(flags.dataPath);
    return { location: source.folder.location, empty: true };
  }
  const ranges = await sourceRanges(source.folder, (other) => locationOf(other, flags, signal));
  return await stageLocation(source.folder, { ...target, ranges });
}

function raisingOf(flags: RestoreFlags): Raising | undefined {
  const { raise, into, clusterId = '', terminationLog } = flags;
  if (raise === undefined && into === undefined) return undefined;
  if (raise === undefined || into === undefined || !isPlainName(clusterId)) {
    throw new ExitError(
      'give --raise together with --into and a --cluster-id that can name a folder, because the ' +
        'raised state is first saved as a backup of the new cluster',
      EXIT.badInput,
    );
  }
  // A Job's raises stand in a manifest before any key exists, and must not stall an unattended rebuild.
  const requiresKeyspaces = terminationLog === undefined;
  return { rules: rulesOf(raise), into, clusterId, requiresKeyspaces };
}

function rulesOf(text: string): Raise[] {
  try {
    return parseJson(raisesSchema, text);
  } catch (cause) {
    const problem = `--raise is invalid (${messageOf(cause)})`;
    throw new ExitError(`${problem}; give a list such as ${RAISE_EXAMPLE}`, EXIT.badInput);
  }
}

function newGroupOf({ restoreId, conf, clusterId, group }: RestoreFlags): NewGroup {
  checkRestoreId(restoreId);
  const rejection = group === undefined ? undefined : groupNameRejection(group);
  if (rejection !== undefined) throw new ExitError(`--group: ${rejection}`, EXIT.badInput);
  if (clusterId === '' || (clusterId?.length ?? 0) > CLUSTER_ID_LENGTH_MAX) {
    throw new ExitError(
      `--cluster-id must have 1 to ${CLUSTER_ID_LENGTH_MAX} characters`,
      EXIT.badInput,
    );
  }
  return { restoreId, newClusterId: clusterId, voters: conf === undefined ? conf : votersOf(conf) };
}

function votersOf(conf: string): string {
  const parsed = parsePeers(conf);
  if (!parsed.ok) throw new ExitError(`--conf: ${parsed.reason}`, EXIT.badInput);
  if (parsed.peers.size === 0)
    throw new ExitError('--conf: give at least one voter', EXIT.badInput);
  return peersText(parsed.peers);
}

function checkRestoreId(restoreId: string | undefined): asserts restoreId is string {
  if (restoreId !== undefined && RESTORE_ID_PATTERN.test(restoreId)) return;
  const problem =
    restoreId === undefined ? 'is required' : 'must have 1 to 64 letters, digits, "-" or "_"';
  const example = `${new Date().toISOString().slice(0, 10)}-${randomBytes(4).toString('hex')}`;
  throw new ExitError(
    `--restore-id ${problem}. Give the same ID to all members of this restore and never use it ` +
      'again, so that members of another restore cannot join. If this is the first member, use ' +
      `--restore-id=${example}`,
    EXIT.badInput,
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
