import { Command, CommanderError } from 'commander';
import { backupCommand, restoreCommand } from './backup/backup-commands.ts';
import type { ConnectionFlags } from './kube/connection.ts';
import { explain, type ExplainFlags } from './commands/explain.ts';
import { describeFailure, UsageError } from './io/failure.ts';
import { showPlan, type PlanFlags } from './commands/plan.ts';
import type { PluginDependencies } from './io/dependencies.ts';
import { recoverCommand } from './recover/recover-commands.ts';
import { showStatus, type StatusFlags } from './commands/status.ts';
import { setSwitch, SWITCHES, type SwitchName } from './commands/switches.ts';
import type { Terminal } from './io/terminal.ts';
import { transferLeader } from './commands/transfer.ts';
import { outputOption, parseReplicas, parseVersion, timeoutOption } from './io/options.ts';

/** Dependencies of the whole program, supplied by `run` or by a test. */
export type ProgramDependencies = {
  readonly terminal: Terminal;
  /** Connects to Kubernetes. Called once, by the command that runs. */
  readonly connect: (flags: ConnectionFlags) => PluginDependencies;
  readonly version: string;
};

const EXIT_CODES = `\nExit codes: 0 success, 1 failure, 2 invalid arguments.`;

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

function createProgram(programDeps: ProgramDependencies): Command {
  const { terminal, version } = programDeps;
  const program = new Command('kubectl atomic')
    .usage('[flags] COMMAND')
    .description('Inspect and operate AtomicClusters, and preview what the operator would do.')
    .option('--context <name>', 'kubeconfig context to use')
    .option('--kubeconfig <file>', 'kubeconfig file (default: KUBECONFIG, or ~/.kube/config)')
    .option('-n, --namespace <name>', "namespace (default: the context's namespace)")
    .configureHelp({ showGlobalOptions: true })
    .addHelpText('after', EXIT_CODES);
  program.addCommand(statusCommand(programDeps));
  program.addCommand(explainCommand(programDeps));
  program.addCommand(planCommand(programDeps));
  program.addCommand(transferCommand(programDeps));
  for (const name of Object.keys(SWITCHES) as SwitchName[]) {
    program.addCommand(switchCommand(name, programDeps));
  }
  for (const commandOf of [backupCommand, restoreCommand, recoverCommand]) {
    program.addCommand(commandOf((command) => commandContext(command, programDeps)));
  }
  program.addCommand(
    new Command('version').description('Print the plugin version.').action(() => {
      terminal.print(version);
    }),
  );
  const all = program.commands.flatMap((command) => [command, ...command.commands]);
  for (const command of [program, ...all]) {
    command.exitOverride().configureHelp({ showGlobalOptions: true });
    command.configureOutput({
      writeOut: (text) => {
        terminal.print(text.trimEnd());
      },
      writeErr: () => undefined,
    });
  }
  return program;
}

/** Builds a command's dependencies from its parsed flags. */
function commandContext(command: Command, { terminal, connect }: ProgramDependencies) {
  return { terminal, deps: connect(command.optsWithGlobals<ConnectionFlags>()) };
}

function statusCommand(programDeps: ProgramDependencies): Command {
  const command = new Command('status')
    .argument('[NAME]', 'cluster to show (default: all clusters in the namespace)')
    .option('-A, --all-namespaces', 'list the clusters in all namespaces')
    .option('-w, --watch', 'keep watching; without a terminal, print only changes')
    .addOption(outputOption())
    .description('Show the leader, members, current operation and unhealthy conditions.');
  return command.action((name: string | undefined) => {
    const flags = command.opts<StatusFlags>();
    if (name !== undefined && flags.allNamespaces === true) {
      throw new UsageError('cannot use NAME together with -A');
    }
    return showStatus(name, flags, commandContext(command, programDeps));
  });
}

function explainCommand(programDeps: ProgramDependencies): Command {
  const command = new Command('explain')
    .argument('<NAME>')
    .addOption(outputOption())
    .description('Explain what a cluster is waiting for, since when, and what you can do.');
  return command.action((name: string) =>
    explain(name, command.opts<ExplainFlags>(), commandContext(command, programDeps)),
  );
}

function planCommand(programDeps: ProgramDependencies): Command {
  const command = new Command('plan')
    .argument('<NAME>')
    .option('--replicas <n>', 'simulate this value of spec.replicas', parseReplicas)
    .option('--version <tag>', 'simulate this value of spec.version', parseVersion)
    .addOption(outputOption())
    .description('Print every step the operator would take, without changing anything.');
  return command.action((name: string) =>
    showPlan(name, command.opts<PlanFlags>(), commandContext(command, programDeps)),
  );
}

function transferCommand(programDeps: ProgramDependencies): Command {
  const command = new Command('transfer-leader')
    .argument('<NAME>')
    .requiredOption('--to <pod>', 'pod of the member that should become leader')
    .addOption(timeoutOption('how long to wait for the transfer', '10s'))
    .description('Transfer leadership to another member.');
  return command.action((name: string) => {
    const { to, timeout } = command.opts<{ readonly to: string; readonly timeout: number }>();
    return transferLeader(name, { to, timeoutMs: timeout }, commandContext(command, programDeps));
  });
}

function switchCommand(which: SwitchName, programDeps: ProgramDependencies): Command {
  const command = new Command(which).argument('<NAME>').description(SWITCHES[which].description);
  return command.action((name: string) =>
    setSwitch(which, name, commandContext(command, programDeps)),
  );
}
