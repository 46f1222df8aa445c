import { writeFile } from 'node:fs/promises';
import { Command, Option } from 'commander';
import type { GetReplicaResponse } from '../../../proto/gen/raft/v1/cli.ts';
import { CommandError, EXIT } from '../exit-code.ts';
import { jsonOf, type Terminal } from '../terminal.ts';
import { replicaText } from './replica-text.ts';

/** What the disk of one group holds. */
export type InspectedGroup = { readonly group: string } & GetReplicaResponse;

/** Reads the data path of a server that does not run; main.ts has it from the server. */
export type InspectDataPath = (dataPath: string) => Promise<readonly InspectedGroup[]>;

type InspectFlags = {
  readonly json?: boolean;
  readonly output: 'text' | 'json';
  readonly terminationLog?: string;
};

/** Kubernetes keeps no more of what a container leaves behind. */
const TERMINATION_BYTES_MAX = 4_096;
const DAMAGE_LENGTH_MAX = 512;

/** `atomic admin inspect`: what a data directory holds, offline. */
export function inspectCommand(terminal: Terminal, inspect: InspectDataPath): Command {
  const command = new Command('inspect')
    .description(
      'Print what the data directory of a server that does not run holds, after reading it through; changes nothing. A server that runs is asked by get_replica.',
    )
    .argument('<data-path>', 'the --data_path of the server')
    .option('--json', 'print JSON: of each group what get_replica prints')
    .addOption(new Option('--output <form>').choices(['text', 'json']).default('text').hideHelp())
    .option(
      '--termination-log <file>',
      `also write the JSON there, in at most ${TERMINATION_BYTES_MAX} bytes, as Kubernetes keeps it`,
    );
  return command.action(async (dataPath: string) => {
    const { json = false, output, terminationLog } = command.opts<InspectFlags>();
    try {
      const groups = await inspect(dataPath);
      if (terminationLog !== undefined) await writeFile(terminationLog, shortened(groups));
      terminal.print(json || output === 'json' ? jsonOf(groups) : groups.map(textOf).join('\n\n'));
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      throw new CommandError(`Fail to inspect : ${error.message}`, EXIT.braftFailure);
    }
  });
}

function textOf({ group, ...replica }: InspectedGroup): string {
  return `group ${group === '' ? 'unknown' : group}\n${replicaText(replica)}`;
}

/** @throws Error when even without long words it is too much. */
function shortened(groups: readonly InspectedGroup[]): string {
  const text = jsonOf(
    groups.map((one) => ({ ...one, corruption: one.corruption.slice(0, DAMAGE_LENGTH_MAX) })),
  );
  const bytes = Buffer.byteLength(text);
  if (bytes <= TERMINATION_BYTES_MAX) return text;
  throw new Error(`the report has ${bytes} bytes; Kubernetes keeps ${TERMINATION_BYTES_MAX}`);
}
