import { Command } from 'commander';
import { digestOf, warningsOf } from '../../../backup/backup.ts';
import { describeContent, selectBackup } from '../../../backup/selection.ts';
import type { Terminal } from '../../terminal.ts';
import { locationOf, withStorageFlags, type StorageFlags } from './storage-flags.ts';
import {
  terminationLogOption,
  withTerminationLog,
  type BackupOutcome,
  type EmptyOutcome,
} from './termination-log.ts';
import { FIND_BACKUP_HELP } from './help.ts';

type FindFlags = StorageFlags & {
  readonly from: string;
  readonly select: string;
  readonly ifPresent?: boolean;
  readonly terminationLog?: string;
};

/** Creates `atomic admin find_backup`. */
export function findBackupCommand(terminal: Terminal): Command {
  const command = withStorageFlags(new Command('find_backup'))
    .description('Select one backup, verify all its files and print its location.')
    .addHelpText('after', FIND_BACKUP_HELP)
    .requiredOption(
      '--from <location>',
      "a destination, one cluster's folder in it, or one backup: a directory or " +
        's3://BUCKET/PREFIX',
    )
    .option(
      '--select <backup>',
      '"latest", the name of a backup, or a time such as 2026-03-14T10:00:00Z for the newest ' +
        'backup that had begun by then',
      'latest',
    )
    .option('--if-present', 'exit with 0 if --from holds no backups')
    .addOption(terminationLogOption());
  return command.action(async () => {
    const flags = command.opts<FindFlags>();
    const found = await withTerminationLog(flags.terminationLog, () =>
      find(flags, terminal.stopSignal()),
    );
    if ('empty' in found) {
      terminal.warn(`atomic: ${found.location} holds no backups`);
      return;
    }
    for (const warning of found.warnings) terminal.warn(`atomic: warning: ${warning}`);
    terminal.print(found.location);
  });
}

async function find(flags: FindFlags, signal: AbortSignal): Promise<BackupOutcome | EmptyOutcome> {
  using source = await locationOf(flags.from, flags, signal);
  if (flags.ifPresent === true && (await describeContent(source.folder)) === undefined) {
    return { location: source.folder.location, empty: true };
  }
  const { folder, manifest, warnings } = await selectBackup(source.folder, flags.select);
  const { clusterId, lineage, lastIncludedTerm: term } = manifest;
  return {
    location: folder.location,
    manifest,
    identity: { clusterId, lineage, term, digest: digestOf(manifest) },
    warnings: [...warnings, ...warningsOf(manifest)],
  };
}
