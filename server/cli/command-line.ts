import { performance } from 'node:perf_hooks';
import process from 'node:process';
import { Command, CommanderError } from 'commander';
import { checkExpanded } from '../../common/files/unexpanded-path.ts';
import { packageVersion } from '../../common/process/version.ts';
import { adminCommand } from './commands/admin.ts';
import { argumentsOf } from './commands/arguments.ts';
import { benchCommand } from './commands/load/bench.ts';
import { completionCommand, printCompletions } from './commands/completion.ts';
import { copyCommand } from './commands/copy.ts';
import { countCommand } from './commands/load/count.ts';
import { dataCommands } from './commands/counters/data.ts';
import { lockCommand, unlockCommand } from './commands/counters/lock.ts';
import { reservationCommands } from './commands/counters/reservations.ts';
import { withKeyspaceNotice } from './commands/keyspace-notice.ts';
import { statusCommand } from './commands/members/status.ts';
import { testCommand } from './commands/load/test.ts';
import { monitorCommand } from './commands/watch/monitor.ts';
import { topCommand } from './commands/watch/top.ts';
import {
  EXIT,
  EXIT_CODES_HELP,
  ExitError,
  commandNameOf,
  describeFailure,
  usageText,
} from './exit-code.ts';
import { addGroupedCommands, ATOMIC_HELP } from './help.ts';
import { processOutput } from '../../common/process/process-output.ts';
import type { Terminal } from './terminal.ts';

/** Signals within this interval count as one. */
const REPEATED_SIGNAL_MS = 1_000;

/** Runs `atomic` with these arguments and sets the exit code of the process. */
export async function runCommandLine(given: readonly string[]): Promise<void> {
  // Redis users write commands in capitals.
  const argv = given.map((word, at) =>
    at === 0 && /^[A-Z]+$/.test(word) ? word.toLowerCase() : word,
  );
  const terminal = processTerminal();
  try {
    const converted = argumentsOf(argv);
    const program = programOf(terminal, converted);
    if (argv[0] === 'complete' && argv[1] === '--') await printCompletions(program, argv.slice(2));
    else await program.parseAsync(converted, { from: 'user' });
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return;
    const { message, exitCode } = describeFailure(
      error instanceof CommanderError
        ? new ExitError(usageErrorText(error, argv), EXIT.badInput)
        : error,
      commandNameOf(argv),
    );
    terminal.warn(`atomic: ${message}`);
    terminal.setExitCode(exitCode);
  }
}

/** Defines all commands of `atomic`. */
export function programOf(terminal: Terminal, argv: readonly string[]): Command {
  const program = new Command('atomic')
    .description('Read, write and benchmark replicated counters, and administer their servers.')
    .version(packageVersion(), '-V, --version', 'Print the version and exit.')
    .addHelpText('afterAll', EXIT_CODES_HELP)
    .addHelpText('afterAll', 'In the name of a flag, an underscore may replace a hyphen.')
    .hook('preAction', (_program, command) => {
      checkPaths(command);
    });
  const inKeyspace = [
    ...dataCommands(terminal),
    ...reservationCommands(terminal),
    lockCommand(terminal, argv),
    unlockCommand(terminal),
    countCommand(terminal),
    benchCommand(terminal),
    testCommand(terminal),
  ];
  const commands = [
    ...inKeyspace.map((command) => withKeyspaceNotice(command, terminal)),
    copyCommand(terminal),
    statusCommand(terminal),
    topCommand(terminal),
    monitorCommand(terminal),
    adminCommand(terminal),
    completionCommand(terminal),
  ];
  return throwOnError(addGroupedCommands(program, commands, ATOMIC_HELP));
}

/** @throws ExitError if a flag would read or create a folder named `~`. */
function checkPaths(command: Command): void {
  for (const option of command.options) {
    if (!/<(file|folder|location)>/.test(option.flags)) continue;
    const fault = checkExpanded(String(command.getOptionValue(option.attributeName())));
    if (fault !== undefined) throw new ExitError(`--${option.name()}: ${fault}`, EXIT.badInput);
  }
}

/** Makes commander throw instead of exiting, so that `runCommandLine` prints each error once. */
function throwOnError(command: Command): Command {
  command.exitOverride().configureOutput({ writeErr: () => undefined });
  for (const child of command.commands) throwOnError(child);
  return command;
}

function usageErrorText(error: CommanderError, argv: readonly string[]): string {
  if (error.code === 'commander.help') return 'missing command; see --help';
  // A flag that lacks its value takes the next argument, which may be a URL with a password.
  const logins = argv.flatMap((argument) => /:\/\/.*@/s.exec(argument) ?? []);
  const text = logins.reduce(
    (shown, login) => shown.replaceAll(login, '://***@'),
    usageText(error),
  );
  return `${text}; see --help`;
}

function processTerminal(): Terminal {
  const { print, warn, unread } = processOutput();
  return {
    print,
    warn,
    stopSignal: () => {
      const controller = new AbortController();
      let stoppedAt = Infinity;
      const stop = (): void => {
        // One Ctrl-C may arrive twice, from the terminal and from npm. Only a later one forces an
        // exit.
        if (performance.now() - stoppedAt > REPEATED_SIGNAL_MS) process.exit(EXIT.interrupted);
        stoppedAt = Math.min(stoppedAt, performance.now());
        controller.abort();
      };
      process.on('SIGINT', stop);
      process.on('SIGTERM', stop);
      return AbortSignal.any([controller.signal, unread]);
    },
    setExitCode: (code) => {
      process.exitCode = code;
    },
  };
}
