import { Command, CommanderError } from 'commander';
import type { ConnectionFlags } from './kube/connection.ts';
import { describeFailure, UsageError } from './io/failure.ts';
import type { PluginDependencies, OpenContext } from './io/dependencies.ts';
import { showStatus, type StatusFlags } from './commands/status.ts';
import { setSwitch, SWITCHES, type SwitchName } from './commands/switches.ts';
import type { Terminal } from './io/terminal.ts';
import { transferLeader, type TransferFlags } from './commands/transfer.ts';
import { outputOption, timeoutOption } from './io/options.ts';
import { addBackupCommands } from './backup/backup-commands.ts';
import { addRecoverCommands } from './recover/recover-commands.ts';
import { addReportCommand } from './report/report.ts';
import { PLUGIN_HELP, STATUS_HELP } from './help.ts';

/** Dependencies of the whole program, supplied by `run` or by a test. */
export type ProgramDependencies = {
  readonly terminal: Terminal;
  /** Connects to Kubernetes. Called once, by the command that runs. */
  readonly connect: (flags: ConnectionFlags) => PluginDependencies;
  readonly version: string;
};

const PLAN_REMOVED =
  'the plan command was removed; follow a change with kubectl atomic status NAME -w, or plan a ' +
  'recovery with kubectl atomic recover plan NAME';

/** Runs `kubectl atomic` with these arguments and sets the exit code. */
export async function runPlugin(
  argv: readonly string[],
  programDeps: ProgramDependencies,
): Promise<void> {
  const { terminal } = programDeps;
  try {
    await createProgram(programDeps).parseAsync([...argv], { from: 'user' });
  } catch (error) {
    if (error instanceof CommanderError) {
      if (error.exitCode === 0) return;
      terminal.warn(usageText(error));
      terminal.setExitCode(2);
      return;
    }
    const end = describeFailure(error);
    if (end === undefined) throw error;
    terminal.warn(`kubectl atomic: ${end.message}`);
    terminal.setExitCode(end.exitCode);
  }
}

function usageText({ code, message }: CommanderError): string {
  if (code === 'commander.help') return 'kubectl atomic: missing command; see --help';
  return `kubectl atomic: ${message.replace(/^error: /, '').replace(/\.$/, '')}; see --help`;
}

/** Defines all commands of the plugin. */
export function createProgram({ terminal, connect, version }: ProgramDependencies): Command {
  // The subcommands inherit the settings for help, output and exit.
  const program = new Command('kubectl atomic')
    .usage('[flags] COMMAND')
    .description('Inspect and operate AtomicClusters.')
    .option('--context <name>', 'kubeconfig context to use')
    .option('--kubeconfig <file>', 'kubeconfig file (default: KUBECONFIG, or ~/.kube/config)')
    .option('-n, --namespace <name>', "namespace (default: the context's namespace)")
    .configureHelp({ showGlobalOptions: true })
    .addHelpText('after', PLUGIN_HELP)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => {
        terminal.print(text.trimEnd());
      },
      writeErr: () => undefined,
    });
  const context: OpenContext = (access) => {
    const deps = connect(program.opts<ConnectionFlags>());
    if (access === 'change' && deps.contextName !== undefined) {
      terminal.warn(`using context ${deps.contextName}, namespace ${deps.namespace}`);
    }
    return { terminal, deps };
  };
  addClusterCommands(program, context);
  addReportCommand(program, context, version);
  addBackupCommands(program, context);
  addRecoverCommands(program, context);
  program
    .command('version')
    .description('Print the plugin version.')
    .action(() => {
      terminal.print(version);
    });
  return program;
}

function addClusterCommands(program: Command, context: OpenContext): void {
  program
    .command('status')
    .alias('explain')
    .argument('[NAME]', 'cluster to show (default: all clusters in the namespace)')
    .option('-A, --all-namespaces', 'list the clusters in all namespaces')
    .option('-w, --watch', 'keep watching; without a terminal, print only changes')
    .addOption(outputOption())
    .description('Show the leader, members, current operation, and each problem with its remedy.')
    .addHelpText('after', STATUS_HELP)
    .action((name: string | undefined, flags: StatusFlags) => {
      if (name !== undefined && flags.allNamespaces === true) {
        throw new UsageError('cannot use NAME together with -A');
      }
      return showStatus(name, flags, context('read'));
    });
  program
    .command('plan', { hidden: true })
    .helpOption(false)
    .allowUnknownOption()
    .allowExcessArguments()
    .action(() => {
      throw new UsageError(PLAN_REMOVED);
    });
  program
    .command('transfer-leader <NAME>')
    .requiredOption('--to <pod>', 'pod of the member that should become leader')
    .addOption(timeoutOption('how long to wait for the transfer', '10s'))
    .description('Transfer leadership to another member.')
    .action((name: string, flags: TransferFlags) => transferLeader(name, flags, context('change')));
  for (const which of Object.keys(SWITCHES) as SwitchName[]) {
    program
      .command(`${which} <NAME>`)
      .description(SWITCHES[which].description)
      .action((name: string) => setSwitch(which, name, context('change')));
  }
}
