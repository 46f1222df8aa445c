import { Command } from 'commander';
import type { Key } from '../../../proto/counters/operation.ts';
import { isRead } from '../../../proto/counters/operations/table.ts';
import type { WriteOptions } from '../../../client/api/call-types.ts';
import { connect, DEFAULT_TIMEOUT_MS, type AtomicClient } from '../../../client/atomic-client.ts';
import { AtomicError } from '../../../client/errors/atomic-error.ts';
import { CommandError, EXIT } from '../exit-code.ts';
import { jsonOf, printableName, type Terminal } from '../terminal.ts';
import {
  connectOptionsOf,
  withCounterFlags,
  withExactlyOnceFlags,
  type CounterFlags,
} from './counter-flags.ts';
import { reportOf, ttlReportOf, ttlText, type Report } from './operation-report.ts';
import { keyCommand, operationSyntaxes, requestId } from './operation-syntax.ts';
import { parseTransaction, transactionReportOf } from './transaction.ts';

type DataFlags = CounterFlags & { readonly requestId?: string };

const LIST_PAGE_SIZE = 1_000;

/** Creates the commands that read and write counters. */
export function dataCommands(terminal: Terminal): Command[] {
  const operations = operationSyntaxes().map(({ type, command, operation }) => {
    if (!isRead({ type })) withRequestIdFlag(command);
    return withAction(command, terminal, async (client, options) => {
      const parsed = operation();
      return reportOf(parsed, await client.execute(parsed, options));
    });
  });
  return [...operations, ttlCommand(terminal), listCommand(terminal), transactionCommand(terminal)];
}

function ttlCommand(terminal: Terminal): Command {
  const command = keyCommand('ttl').description(
    'Print the remaining TTL of a counter, or none. Exit code 5 if it is absent.',
  );
  return withAction(command, terminal, async (client) => {
    const [key] = command.processedArgs as [Key];
    return ttlReportOf(key, await client.lookup(key));
  });
}

function transactionCommand(terminal: Terminal): Command {
  const command = new Command('transaction')
    .description('Run operations in order, all or nothing, and print one value for each.')
    .argument(
      '<operations...>',
      "each one argument, such as 'add stock -1 --min 0'; names cannot contain spaces",
    );
  return withAction(withRequestIdFlag(command), terminal, async (client, options) => {
    const operations = parseTransaction(command.args);
    return transactionReportOf(operations, await client.transaction(operations, options));
  });
}

function listCommand(terminal: Terminal): Command {
  const command = new Command('list')
    .description('Print the name, value and TTL of each counter, in no particular order.')
    .option('--prefix <text>', 'only names that start with this text');
  return withCounterFlags(command, DEFAULT_TIMEOUT_MS).action(async () => {
    const flags = command.opts<CounterFlags & { readonly prefix?: string }>();
    await using client = connect(connectOptionsOf(flags));
    const signal = terminal.stopSignal();
    const counters = client.list({ prefix: flags.prefix, pageSize: LIST_PAGE_SIZE, signal });
    try {
      for await (const counter of counters) {
        const { name, value, ttlMs } = counter;
        const columns = [printableName(name), value, ttlText(ttlMs)];
        terminal.print(flags.json === true ? jsonOf(counter) : columns.join('\t'));
      }
    } catch (error) {
      if (!signal.aborted) throw error;
      // No message, because this is the normal end of `atomic list | head`.
      terminal.setExitCode(EXIT.interrupted);
    }
  });
}

function withRequestIdFlag(command: Command): Command {
  return command.option(
    '--request-id <id>',
    'repeating the command with this ID returns the first result (for 2 minutes by default)',
    requestId,
  );
}

/** Adds the connection flags, and an action that connects and prints the report of `run`. */
function withAction(
  command: Command,
  terminal: Terminal,
  run: (client: AtomicClient, options: WriteOptions) => Promise<Report>,
): Command {
  withExactlyOnceFlags(withCounterFlags(command, DEFAULT_TIMEOUT_MS), true);
  return command.action(async () => {
    const flags = command.opts<DataFlags>();
    const { requestId } = flags;
    const options = requestId === undefined ? {} : { requestId };
    await using client = connect(connectOptionsOf(flags));
    const { json, text, failure } = await run(client, options).catch((error: unknown) => {
      throw requestId === undefined ? error : withRetryAdvice(error);
    });
    const output = flags.json === true ? jsonOf(json) : text;
    if (output !== undefined) terminal.print(output);
    if (failure !== undefined) throw failure;
  });
}

function withRetryAdvice(error: unknown): unknown {
  if (!(error instanceof AtomicError) || error.outcome !== 'unknown') return error;
  const advice =
    'it may have taken effect: repeat the command with the same --request-id within the ' +
    'request window (2 minutes by default)';
  return new CommandError(`${error.message}; ${advice}`, EXIT.unknownOutcome);
}
