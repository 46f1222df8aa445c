import { copyFile, mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { Command } from 'commander';
import {
  BackupError,
  readBackup,
  type BackupManifest,
  writeManifest,
  sync,
} from '../../admin/backup-manifest.ts';
import { withCommandError } from '../exit-code.ts';
import { jsonOf, type Terminal } from '../terminal.ts';

type RestoreFlags = {
  readonly from: string;
  readonly dataPath: string;
  readonly group?: string;
  readonly json?: boolean;
};

/** Marker that instructs the server to start a new lineage from the files in RESTORE_FOLDER. */
const RESTORE_FILE = 'restore.json';
const RESTORE_FOLDER = 'restore';

/**
 * Creates `atomic admin restore`, which stages a backup. The server completes the restore at
 * startup.
 */
export function restoreCommand(terminal: Terminal): Command {
  const command = new Command('restore')
    .description(
      'Verify a backup and copy it into an empty data directory, offline. A server started ' +
        'on that directory begins a new lineage with the values of the backup.',
    )
    .requiredOption('--from <folder>', 'directory written by backup')
    .requiredOption('--data-path <folder>', 'data directory of the new server')
    .option('--group <name>', "name of the group; default: the backup's")
    .option('--json', 'print JSON');
  return command.action(async () => {
    const flags = command.opts<RestoreFlags>();
    const manifest = await withCommandError('restore', () => restore(flags));
    terminal.print(
      flags.json === true
        ? jsonOf({ dataPath: flags.dataPath, ...manifest })
        : `${flags.dataPath}: ready to start group ${manifest.group} from log index ${manifest.lastIncludedIndex}`,
    );
  });
}

async function restore({ from, dataPath, group }: RestoreFlags): Promise<BackupManifest> {
  const backup = await readBackup(from);
  const manifest = { ...backup, group: group ?? backup.group };
  await mkdir(dataPath, { recursive: true });
  if ((await readdir(dataPath)).length > 0) {
    throw new BackupError(
      `${dataPath} is not empty, so nothing was changed; restore into a new directory`,
    );
  }
  const folder = join(dataPath, RESTORE_FOLDER);
  await mkdir(folder);
  for (const { name } of manifest.files) {
    await copyFile(join(from, name), join(folder, name));
    await sync(join(folder, name));
  }
  await sync(folder);
  // Written last: without the marker, the server rejects the incomplete directory.
  await writeManifest(join(dataPath, RESTORE_FILE), manifest);
  return manifest;
}
