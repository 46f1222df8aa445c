import { writeFile } from 'node:fs/promises';
import { Command } from 'commander';
import { messageOf } from '../../../../common/model/error.ts';
import type { InspectedGroup } from '../../../data-dir/inspect-disk.ts';
import { jsonOf, type Terminal } from '../../terminal.ts';
import { exitCodeOf, replicaText } from './replica-text.ts';

type InspectFlags = {
  readonly json?: boolean;
  readonly terminationLog?: string;
};

/** Maximum size of a container's termination message in Kubernetes. */
const TERMINATION_BYTES_MAX = 4_096;
/** Leaves room for the rest of a report in a pod with sidecars, which share the space. */
const CORRUPTION_LENGTH_MAX = 256;

const VERDICTS_HELP = `
The command works on a read-only mount. It prints a verdict for each group:
  intact              the checksums of the log and the snapshot were verified
  CORRUPT             the cause and the remedy follow
  NOT FULLY VERIFIED  log/durable is missing or invalid, so entries may be
                      missing from the end of the log
Like get_replica, it exits with 74 for the last two.`;

/** Creates `atomic admin inspect`, which summarizes a data directory offline. */
export function inspectCommand(terminal: Terminal, inspect = inspectDataPath): Command {
  const command = new Command('inspect')
    .description(
      'Verify the data directory of a stopped server and print a summary, without changing ' +
        'it. For a running server, use get_replica.',
    )
    .addHelpText('after', VERDICTS_HELP)
    .argument('<data-path>', 'the --data-path of the server')
    .option('--json', 'print JSON: an array with the get_replica output of each group')
    .option(
      '--termination-log <file>',
      "for the operator's Jobs: also write the JSON to this file, and exit with 0 for a damaged disk",
    );
  return command.action(async (dataPath: string) => {
    const { json = false, terminationLog } = command.opts<InspectFlags>();
    try {
      const groups = await inspect(dataPath);
      // The operator reads the report only from a Job that has succeeded.
      if (terminationLog === undefined) terminal.setExitCode(exitCodeOf(groups));
      else await writeFile(terminationLog, terminationMessage(groups));
      terminal.print(json ? jsonOf(groups) : groups.map(textOf).join('\n\n'));
    } catch (error) {
      if (terminationLog === undefined) throw error;
      // Operators of every version recognize this wording.
      throw new Error(`Fail to inspect : ${messageOf(error)}`, { cause: error });
    }
  });
}

/** Loads the storage code on demand, because it would slow down every other command. */
async function inspectDataPath(dataPath: string): Promise<readonly InspectedGroup[]> {
  return (await import('../../../data-dir/inspect-disk.ts')).inspectDataPath(dataPath);
}

function textOf({ group, ...replica }: InspectedGroup): string {
  return `group ${group === '' ? 'unknown' : group}\n${replicaText(replica)}`;
}

/**
 * Returns the report as JSON with truncated corruption messages.
 *
 * @throws Error if it still exceeds the size of a termination message.
 */
function terminationMessage(groups: readonly InspectedGroup[]): string {
  const text = jsonOf(
    groups.map((one) => ({ ...one, corruption: one.corruption.slice(0, CORRUPTION_LENGTH_MAX) })),
  );
  const bytes = Buffer.byteLength(text);
  if (bytes <= TERMINATION_BYTES_MAX) return text;
  throw new Error(
    `the report has ${bytes} bytes, but Kubernetes keeps at most ${TERMINATION_BYTES_MAX}`,
  );
}
