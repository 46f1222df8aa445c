import { randomBytes } from 'node:crypto';
import { Command } from 'commander';
import { RESTORE_ID_PATTERN, type RestoreRequest } from '../../../proto/backup/manifest.ts';
import {
  stageBackup,
  verifyBackup,
  warningsOf,
  type ValidateContent,
} from '../../backup/backup.ts';
import { directoryReader, stagingWriter } from '../../backup/directory-store.ts';
import { withCommandError } from '../exit-code.ts';
import { jsonOf, type Terminal } from '../terminal.ts';

type RestoreFlags = {
  readonly from: string;
  readonly dataPath: string;
  readonly restoreId?: string;
  readonly group?: string;
  readonly json?: boolean;
};

/**
 * Creates `atomic admin restore`, which stages a backup. The server completes the restore at
 * startup.
 */
export function restoreCommand(terminal: Terminal, validate: ValidateContent): Command {
  const command = new Command('restore')
    .description(
      'Verify a backup and copy it into an empty data directory, offline. A server started ' +
        'on that directory begins a new lineage with the values of the backup.',
    )
    .requiredOption('--from <folder>', 'directory written by backup')
    .requiredOption('--data-path <folder>', 'data directory of the new server')
    .option('--restore-id <id>', 'required: the same on all members, and new for every restore')
    .option('--group <name>', "name of the group; default: the backup's")
    .option('--json', 'print JSON');
  return command.action(async () => {
    const flags = command.opts<RestoreFlags>();
    const request = await withCommandError('restore', () => restore(flags, validate));
    for (const warning of warningsOf(request)) terminal.warn(`atomic: warning: ${warning}`);
    terminal.print(
      flags.json === true
        ? jsonOf({ dataPath: flags.dataPath, ...request })
        : `${flags.dataPath}: ready to start group ${request.group} from log index ${request.lastIncludedIndex}`,
    );
  });
}

async function restore(flags: RestoreFlags, validate: ValidateContent): Promise<RestoreRequest> {
  const { from, dataPath, group, restoreId } = flags;
  checkRestoreId(restoreId);
  const reader = directoryReader(from);
  const manifest = await verifyBackup(reader, validate);
  const request = { ...manifest, group: group ?? manifest.group, restoreId };
  await stageBackup(reader, await stagingWriter(dataPath), request);
  return request;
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
