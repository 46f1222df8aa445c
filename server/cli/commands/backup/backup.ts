import { Command, Option } from 'commander';
import { isPlainName, type BackupSource } from '../../../../common/backup/manifest.ts';
import { raisesSchema } from '../../../../common/backup/raise.ts';
import { DAILY_MAX, HOURLY_MAX, ON_DEMAND_KEPT } from '../../../../common/backup/retention.ts';
import { parseJson } from '../../../../common/files/parse-json.ts';
import { messageOf } from '../../../../common/model/error.ts';
import { peerAddress, toPeerId } from '../../../../common/model/peer-id.ts';
import { MembershipClient } from '../../../../client/admin/membership-client.ts';
import { findAncestors } from '../../../backup/ancestry.ts';
import { saveBackup, sizeOf, warningsOf, validateContent } from '../../../backup/backup.ts';
import {
  isComplete,
  denialOfLast,
  listEntries,
  newBackupName,
  type CompleteEntry,
} from '../../../backup/catalog.ts';
import { startDownload } from '../../../backup/download.ts';
import { historyFields, missingBackupOf, type HistoryFlags } from '../../../backup/history.ts';
import {
  checkOwner,
  claimDestination,
  takeoverWarnings,
  type Writer,
} from '../../../backup/owner.ts';
import { paceAt, pacedFiles, pacedValidation, type Pace } from '../../../backup/pacing.ts';
import { applyRetention } from '../../../backup/retention.ts';
import { rivalWarning } from '../../../backup/selection.ts';
import type { BackupFolder, BackupWriter } from '../../../backup/store.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { jsonOf, type Terminal } from '../../terminal.ts';
import { accessOptionsOf } from '../access-flags.ts';
import { wholeNumber, withGroupFlags, type GroupFlags } from '../arguments.ts';
import {
  locationOf,
  withOwnerFlags,
  withStorageFlags,
  type StorageFlags,
} from './storage-flags.ts';
import { terminationLogOption, withTerminationLog, type BackupOutcome } from './termination-log.ts';
import { BACKUP_HELP } from './help.ts';

type BackupFlags = GroupFlags &
  StorageFlags &
  HistoryFlags &
  Writer & {
    readonly to?: string;
    readonly into?: string;
    readonly clusterId?: string;
    readonly keep?: number;
    readonly keepHourly?: number;
    readonly keepDaily?: number;
    readonly onDemand?: boolean;
    readonly onDemandNames?: readonly string[];
    readonly pendingRaises?: string;
    readonly peer?: string;
    readonly dataPath?: string;
    readonly allowStale?: boolean;
    readonly maxRetry: number;
    readonly mibPerSecond?: number;
    readonly terminationLog?: string;
  };

type BackupRun = {
  readonly flags: BackupFlags;
  /** Whether --group was given. A data directory may name its own. */
  readonly hasGroup: boolean;
  readonly signal: AbortSignal;
};

/** `name` is the address of the member, or its data path. */
type OpenSource = BackupSource & AsyncDisposable & { readonly name: string };

type SavedBackup = BackupOutcome & { readonly source: string };

/** The backups that a destination held before the new one began. */
type Earlier = { readonly backups: readonly CompleteEntry[]; readonly warnings: readonly string[] };

type SaveContext = {
  readonly started: Date;
  readonly destination?: BackupFolder;
  readonly earlier?: Earlier;
};

/** Limits each attempt to find the leader, because --timeout-ms is sized for the transfer. */
const DISCOVERY_TIMEOUT_MS = 10_000;

const SHARED =
  'another cluster with the same name has written to this destination, so a restore may fail or ' +
  'select its data: stop one of them, or give it a destination of its own';

/** Creates `atomic admin backup`, which saves the state of a group or of a stopped member. */
export function backupCommand(terminal: Terminal): Command {
  const command = withHistoryFlags(withBackupFlags(new Command('backup'))).description(
    'Save and verify a backup that includes every write acknowledged before it began. ' +
      'With --data-path, save the snapshot and the whole log of one stopped member instead.',
  );
  command.addHelpText('after', BACKUP_HELP);
  return command.action(async () => {
    const given = command.opts<BackupFlags>();
    // The local servers may belong to another group than a --peer that is given alone.
    const isPeerAlone =
      given.peer !== undefined && command.getOptionValueSource('conf') === 'default';
    const flags = isPeerAlone ? { ...given, conf: '' } : given;
    const hasGroup = command.getOptionValueSource('group') !== 'default';
    const run = { flags, hasGroup, signal: terminal.stopSignal() };
    const { location, source, manifest, warnings, oldestKept } = await withTerminationLog(
      flags.terminationLog,
      () => backUp(run),
    );
    for (const warning of warnings) terminal.warn(`atomic: warning: ${warning}`);
    terminal.print(
      flags.json === true
        ? jsonOf({ folder: location, source, ...manifest, oldestKept })
        : `${location}: ${manifest.counters} counters, ${sizeOf(manifest)} bytes, up to log index ${manifest.lastIncludedIndex}`,
    );
  });
}

function withBackupFlags(command: Command): Command {
  const into = new Option(
    '--into <location>',
    'a destination that collects backups, as a directory or s3://BUCKET/PREFIX; each backup ' +
      'gets a folder CLUSTER_ID/NAME in it',
  );
  const clusterId = new Option(
    '--cluster-id <id>',
    'with --into: fail unless the group has this cluster ID',
  );
  const keep = new Option(
    '--keep <n>',
    "with --into: keep the cluster's newest n backups, and delete older ones",
  ).env('ATOMIC_KEEP');
  const periods = (flag: string, unit: string, max: number): Option =>
    new Option(flag, `with --keep: also keep the last backup of each of n ${unit}`).argParser(
      wholeNumber(0, max),
    );
  const onDemand = new Option(
    '--on-demand',
    `with --into: mark the backup as unscheduled; --keep spares the newest ${ON_DEMAND_KEPT} of those`,
  ).env('ATOMIC_ON_DEMAND');
  // For the operator, which knows them from its AtomicBackups.
  const onDemandNames = new Option('--on-demand-names <names>').env('ATOMIC_ON_DEMAND_NAMES');
  const offline = new Option('--data-path <folder>', 'back up the directory of a stopped server');
  return withOwnerFlags(withStorageFlags(withGroupFlags(command, 600_000)))
    .option(
      '--to <location>',
      'where to save a single backup: a new or empty directory, or s3://BUCKET/PREFIX',
    )
    .addOption(into.conflicts('to'))
    .addOption(clusterId.conflicts('to'))
    // A backup that may lack acknowledged writes must not displace those that have them.
    .addOption(keep.argParser(wholeNumber(1)).conflicts(['to', 'allowStale', 'dataPath']))
    .addOption(periods('--keep-hourly <n>', 'hours', HOURLY_MAX).env('ATOMIC_KEEP_HOURLY'))
    .addOption(periods('--keep-daily <n>', 'days (UTC)', DAILY_MAX).env('ATOMIC_KEEP_DAILY'))
    .addOption(onDemand.conflicts('to'))
    .addOption(onDemandNames.argParser((names) => names.split(',')).hideHelp())
    .option('--peer <peer>', 'the member to back up; default: the leader')
    .addOption(offline.conflicts('peer'))
    .option(
      '--allow-stale',
      'accept a backup that may lack acknowledged writes, and mark it as stale',
    )
    .option(
      '--max-retry <n>',
      'maximum retries while the group is unavailable',
      wholeNumber(0, 1_000),
      3,
    )
    .option(
      '--mib-per-second <n>',
      'limit the speed of the download and of the verification',
      wholeNumber(1),
    )
    .addOption(terminationLogOption());
}

/** Declares the `HistoryFlags`. The operator sets the variables. */
function withHistoryFlags(command: Command): Command {
  const flags = [
    [
      '--abandon <name>',
      'ATOMIC_ABANDON',
      'after a warning that the group lacks writes of this backup: keep the present data, and ' +
        'give up those writes',
    ],
    [
      '--choose-lineage <id>',
      'ATOMIC_CHOOSE_LINEAGE',
      'for the operator: make restores prefer this lineage of the group to all other ' +
        'histories in the destination',
    ],
    [
      '--keep-backup <name>',
      'ATOMIC_KEEP_BACKUP',
      'for the operator, with --choose-lineage: a backup that --keep must not delete',
    ],
    [
      '--pending-raises <json>',
      'ATOMIC_PENDING_RAISES',
      'for the operator, with --choose-lineage: the amounts that a recovery will add to ' +
        'counters; the backup includes them',
    ],
    [
      '--provisional',
      'ATOMIC_PROVISIONAL',
      'for the operator: mark the backup as taken during a recovery that can still be rolled back',
    ],
  ] as const;
  for (const [flag, variable, description] of flags) {
    const option = new Option(flag, description).env(variable);
    command.addOption(option.conflicts(['to', 'allowStale', 'dataPath']));
  }
  return command;
}

async function backUp(run: BackupRun): Promise<SavedBackup> {
  const { flags, signal } = run;
  const target = flags.to ?? flags.into;
  if (target === undefined) {
    throw new ExitError(
      'give --to with the location of the backup, or --into with a destination',
      EXIT.badInput,
    );
  }
  if (flags.keep === undefined && (flags.keepHourly ?? flags.keepDaily) !== undefined) {
    throw new ExitError('--keep-hourly and --keep-daily require --keep', EXIT.badInput);
  }
  if (flags.pendingRaises !== undefined && flags.chooseLineage === undefined) {
    throw new ExitError('--pending-raises requires --choose-lineage', EXIT.badInput);
  }
  using location = await locationOf(target, flags, signal);
  return await (flags.to === undefined ? saveInto : saveTo)(location.folder, run);
}

async function saveTo(folder: BackupFolder, run: BackupRun): Promise<SavedBackup> {
  const started = new Date();
  // An unusable target should not cost a running member a snapshot. A data directory is read first,
  // so that a mistake there creates no target.
  const earlyWriter = run.flags.dataPath === undefined ? await folder.openWriter() : undefined;
  await using source = await openSource(run);
  return await save(source, earlyWriter ?? (await folder.openWriter()), run.flags, { started });
}

async function saveInto(destination: BackupFolder, run: BackupRun): Promise<SavedBackup> {
  const { keep: count, keepHourly: hourly, keepDaily: daily, clusterId: expectedId } = run.flags;
  await checkOwner(destination, run.flags);
  const ofTakeover = await takeoverWarnings(destination, run.flags);
  const earlier = await earlierBackups(destination, run.flags);
  const started = new Date();
  await using source = await openSource(run);
  const clusterFolder = destination.child(checkedClusterId(source, expectedId));
  const name = newBackupName(started);
  const writer = await clusterFolder.child(name).openWriter();
  const written = await save(source, writer, run.flags, { started, destination, earlier });
  const warnings = [...ofTakeover, ...written.warnings];
  const saved = withMissingBackup({ ...written, warnings }, earlier);
  if (count === undefined) return saved;
  const rules = { count, hourly, daily, onDemandNames: run.flags.onDemandNames };
  const retention = await applyRetention(clusterFolder, { name, ...rules });
  return { ...saved, ...retention, warnings: [...saved.warnings, ...retention.warnings] };
}

/** A backup without the comparison is better than none, unless it has to record a choice. */
async function earlierBackups(destination: BackupFolder, flags: HistoryFlags): Promise<Earlier> {
  let backups: Earlier['backups'] = [];
  try {
    const entries = await listEntries(destination);
    backups = entries.filter(isComplete);
    const denial = denialOfLast(entries);
    if (denial !== undefined) throw denial;
    return { backups, warnings: [] };
  } catch (error) {
    if ((flags.chooseLineage ?? flags.abandon) !== undefined) throw error;
    const warning = `cannot compare the backup with the earlier ones: ${messageOf(error)}`;
    return { backups, warnings: [warning] };
  }
}

function withMissingBackup(saved: SavedBackup, earlier: Earlier): SavedBackup {
  const missing = missingBackupOf(saved.manifest, earlier.backups);
  if (missing === undefined)
    return { ...saved, warnings: [...saved.warnings, ...earlier.warnings] };
  const warning =
    `the group lacks writes of the backup ${missing.folder.location}. Until you choose between ` +
    'that backup and the present data, old backups are kept, and restoring the newest backup fails ' +
    '(docs/runbooks/history-conflict.md). Without Kubernetes, restore that backup, or give up ' +
    `its writes by repeating this command with --abandon=${missing.name}`;
  return { ...saved, missingBackup: missing.name, warnings: [warning, ...saved.warnings] };
}

/** `mibPerSecond` limits the download and the reading back. `destination` is claimed, and has the ancestors. */
async function save(
  source: OpenSource,
  writer: BackupWriter,
  flags: BackupFlags,
  { started, destination, earlier }: SaveContext,
): Promise<SavedBackup> {
  const { mibPerSecond, onDemand } = flags;
  const pace: Pace = mibPerSecond === undefined ? (bytes) => bytes : paceAt(mibPerSecond);
  const description = { ...source.description, startedAt: started.toISOString(), onDemand };
  const paced = { description, files: pacedFiles(await filesOf(source, flags), pace) };
  const warnings: string[] = [];
  const ancestry = async () => {
    try {
      return { ancestors: destination && (await findAncestors(destination, description)) };
    } catch (error) {
      // A backup without ancestors is better than none, and the next one searches again.
      const effect = 'a restore may need its location';
      warnings.push(`the backup does not list its ancestors, so ${effect}: ${messageOf(error)}`);
      return {};
    }
  };
  const validate = pacedValidation(validateContent, pace);
  const manifest = await saveBackup(paced, writer, validate, async () => {
    const { backups = [] } = earlier ?? {};
    const described = { ...description, ...(await ancestry()) };
    const fields = { ...described, ...historyFields(described, backups, flags) };
    const rivals = destination && (await rivalWarning(destination, fields, backups));
    if (rivals !== undefined) warnings.push(rivals);
    // As late as possible, so that a takeover during the transfer discards the backup.
    const claim = destination && (await claimDestination(destination, flags, rivals !== undefined));
    if (claim?.isShared === true) warnings.push(SHARED);
    return fields;
  });
  return {
    location: writer.location,
    source: source.name,
    manifest,
    warnings: [...warningsOf(manifest), ...warnings],
    ...(warnings.includes(SHARED) && { destinationShared: true }),
  };
}

/** A rebuild from the backup that precedes a reopening must not lack the raises of that reopening. */
async function filesOf(
  { files }: OpenSource,
  { pendingRaises }: BackupFlags,
): Promise<BackupSource['files']> {
  if (pendingRaises === undefined) return files;
  const { raisedFiles } = await import('../../../backup/raised-backup.ts');
  return raisedFiles(files, parseJson(raisesSchema, pendingRaises));
}

function checkedClusterId({ name, description }: OpenSource, expected: string | undefined): string {
  const { clusterId = '' } = description;
  if (expected !== undefined && clusterId !== '' && clusterId !== expected) {
    const found = `${name} belongs to cluster ${clusterId}`;
    throw new Error(`${found}, but ${expected} was expected; check --conf and --cluster-id`);
  }
  if (isPlainName(clusterId)) return clusterId;
  const problem = `${name} reports no cluster ID that can name a folder ("${clusterId}")`;
  throw new Error(
    `${problem}; use --to, or restore into servers with a --cluster-id, which only a new group takes`,
  );
}

async function openSource(run: BackupRun): Promise<OpenSource> {
  const { dataPath, group, allowStale = false } = run.flags;
  if (dataPath === undefined) return openMember(run);
  const options = { group: run.hasGroup ? group : undefined, allowStale };
  const { replayDataPath } = await import('../../../data-dir/offline-backup.ts');
  const source = await replayDataPath(dataPath, options);
  return { ...source, name: dataPath, [Symbol.asyncDispose]: () => Promise.resolve() };
}

async function openMember({ flags, signal }: BackupRun): Promise<OpenSource> {
  const { group, conf, maxRetry, timeoutMs, allowStale = false } = flags;
  const peer = flags.peer === undefined ? undefined : toPeerId(flags.peer, '--peer');
  const client = new MembershipClient({
    group,
    conf,
    timeoutMs: Math.min(timeoutMs, DISCOVERY_TIMEOUT_MS),
    maxRetry: 0,
    ...accessOptionsOf(flags),
  });
  const options = { group, peer, allowStale, maxRetry, timeoutMs, signal };
  const download = await startDownload(client, options).catch(async (error: unknown) => {
    await client[Symbol.asyncDispose]();
    throw error;
  });
  return {
    ...download,
    name: peerAddress(download.peer),
    [Symbol.asyncDispose]: async () => {
      await download[Symbol.asyncDispose]();
      await client[Symbol.asyncDispose]();
    },
  };
}
