import { Command } from 'commander';
import { DestinationInUseError } from '../backup/backup-error.ts';
import { describeContent } from '../backup/selection.ts';
import { withCommandError } from '../exit-code.ts';
import type { Terminal } from '../terminal.ts';
import { locationOf, withStorageFlags, type StorageFlags } from './storage-flags.ts';
import { terminationLogOption, withTerminationLog, type EmptyOutcome } from './termination-log.ts';

type CheckFlags = StorageFlags & {
  readonly from: string;
  readonly terminationLog?: string;
};

/** Creates `atomic admin check_destination`. */
export function checkDestinationCommand(terminal: Terminal): Command {
  const command = withStorageFlags(new Command('check_destination'))
    .description(
      'Fail unless a destination can be read and holds no backups, complete or not. Run it ' +
        'before a new group starts empty.',
    )
    .requiredOption('--from <location>', 'a directory or s3://BUCKET/PREFIX')
    .addOption(terminationLogOption());
  return command.action(async () => {
    const flags = command.opts<CheckFlags>();
    const { location } = await withCommandError('check_destination', () =>
      withTerminationLog(flags.terminationLog, () => check(flags, terminal.stopSignal())),
    );
    terminal.print(`${location} holds no backups`);
  });
}

async function check(flags: CheckFlags, signal: AbortSignal): Promise<EmptyOutcome> {
  using destination = await locationOf(flags.from, flags, signal);
  const { location } = destination.folder;
  const content = await describeContent(destination.folder);
  if (content === undefined) return { location, empty: true };
  throw new DestinationInUseError(`${location} holds ${content.text}`, content.newest);
}
