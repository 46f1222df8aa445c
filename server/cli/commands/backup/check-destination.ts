import { Command, Option } from 'commander';
import { DestinationInUseError } from '../../../backup/backup-error.ts';
import { checkOwner, checkTakeover, claimDestination, type Writer } from '../../../backup/owner.ts';
import { describeContent } from '../../../backup/selection.ts';
import type { Terminal } from '../../terminal.ts';
import {
  locationOf,
  withOwnerFlags,
  withStorageFlags,
  type StorageFlags,
} from './storage-flags.ts';
import { terminationLogOption, withTerminationLog, type EmptyOutcome } from './termination-log.ts';

type CheckFlags = StorageFlags &
  Writer & {
    readonly from: string;
    readonly claimInUse?: boolean;
    readonly terminationLog?: string;
  };

/** Creates `atomic admin check_destination`. */
export function checkDestinationCommand(terminal: Terminal): Command {
  // For the operator, which decides from the failure whether the backups permit a start.
  const inUse = new Option('--claim-in-use').hideHelp();
  const command = withOwnerFlags(withStorageFlags(new Command('check_destination')))
    .description(
      'Check that a destination is unused, before a new group starts empty. Fails if it ' +
        'cannot be read, has another owner, or holds a backup, even an incomplete one.',
    )
    .requiredOption('--from <location>', 'a directory or s3://BUCKET/PREFIX')
    .addOption(inUse.env('ATOMIC_CLAIM_IN_USE'))
    .addOption(terminationLogOption());
  return command.action(async () => {
    const flags = command.opts<CheckFlags>();
    const { location } = await withTerminationLog(flags.terminationLog, () =>
      check(flags, terminal.stopSignal()),
    );
    terminal.print(`${location} holds no backups`);
  });
}

async function check(flags: CheckFlags, signal: AbortSignal): Promise<EmptyOutcome> {
  using destination = await locationOf(flags.from, flags, signal);
  const { location } = destination.folder;
  await checkTakeover(destination.folder, flags);
  await checkOwner(destination.folder, flags);
  const content = await describeContent(destination.folder);
  // A cluster that will not start must not lock out the one that wrote these backups.
  if (content === undefined || flags.claimInUse === true) {
    await claimDestination(destination.folder, flags);
  }
  if (content === undefined) return { location, empty: true };
  throw new DestinationInUseError(`${location} holds ${content.text}`, content.newest);
}
