import { randomBytes } from 'node:crypto';
import { Command } from 'commander';
import { RESTORE_ID_PATTERN, type RestoreRequest } from '../../../proto/backup/manifest.ts';
import { stageBackup, warningsOf, type ValidateContent } from '../../backup/backup.ts';
import { findBackup } from '../../backup/catalog.ts';
import { stagingWriter } from '../../backup/directory-store.ts';
import { withCommandError } from '../exit-code.ts';
import { jsonOf, type Terminal } from '../terminal.ts';
import { locationOf, withStorageFlags, type StorageFlags } from './storage-flags.ts';
import { terminationLogOption, withTerminationLog, type BackupOutcome } from './termination-log.ts';

type RestoreFlags = StorageFlags & {
  readonly from: string;
  readonly dataPath: string;
  readonly restoreId?: string;
  readonly group?: string;
  readonly json?: boolean;
  readonly terminationLog?: string;
};

type StagedBackup = BackupOutcome & { readonly request: RestoreRequest };

/**
 * Creates `atomic admin restore`, which stages a backup. The server completes the restore at
 * startup.
 */
export function restoreCommand(terminal: Terminal, validate: ValidateContent): Command {
  const command = withStorageFlags(new Command('restore'))
    .description(
      'Verify a backup and copy it into an empty data directory, offline. A server started ' +
        'on that directory begins a new lineage with the values of the backup.',
    )
    .requiredOption(
      '--from <location>',
      "a backup, or a folder of one cluster's backups for the newest; a directory or s3://BUCKET/PREFIX",
    )
    .requiredOption('--data-path <folder>', 'data directory of the new server')
    .option('--restore-id <id>', 'required: the same on all members, and new for every restore')
    .option('--group <name>', "name of the group; default: the backup's")
    .addOption(terminationLogOption())
    .option('--json', 'print JSON');
  return command.action(async () => {
    const flags = command.opts<RestoreFlags>();
    const { location, request, warnings } = await withCommandError('restore', () =>
      withTerminationLog(flags.terminationLog, () =>
        restore(flags, validate, terminal.stopSignal()),
      ),
    );
    for (const warning of warnings) terminal.warn(`atomic: warning: ${warning}`);
    terminal.print(
      flags.json === true
        ? jsonOf({ dataPath: flags.dataPath, location, ...request })
        : `${flags.dataPath}: ready to start group ${request.group} from log index ${request.lastIncludedIndex} of ${location}`,
    );
  });
}

async function restore(
  flags: RestoreFlags,
  validate: ValidateContent,
  signal: AbortSignal,
): Promise<StagedBackup> {
  const { from, dataPath, group, restoreId } = flags;
  checkRestoreId(restoreId);
  using source = await locationOf(from, flags, signal);
  const { folder, manifest, warnings } = await findBackup(source.folder, validate);
  // The new group must not inherit the cluster ID: retention would delete the original's backups.
  const request = { ...manifest, clusterId: undefined, group: group ?? manifest.group, restoreId };
  await stageBackup(folder, await stagingWriter(dataPath), request);
  const { location } = folder;
  return { location, manifest, request, warnings: [...warnings, ...warningsOf(manifest)] };
}

function checkRestoreId(restoreId: string | undefined): void {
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
