import { Command, InvalidArgumentError } from 'commander';
import type { Key } from '../../../../common/counters/operation.ts';
import { isRead } from '../../../../common/counters/operations/table.ts';
import { DEFAULT_TIMEOUT_MS } from '../../../../client/api/connect-options.ts';
import { connect } from '../../../../client/atomic-client.ts';
import { AtomicError } from '../../../../client/errors/atomic-error.ts';
import { EXIT } from '../../exit-code.ts';
import { jsonOf, printableName, type Terminal } from '../../terminal.ts';
import { int64 } from '../arguments.ts';
import { withAction, withRequestIdFlag } from './client-action.ts';
import { connectOptionsOf, withCounterFlags, type CounterFlags } from './counter-flags.ts';
import { describeCommand, warnAboutGet } from './describe.ts';
import { drawReportOf, drawSyntax } from './draw.ts';
import { duplicateReportOf, onceOptionsOf, withOnceFlags } from './once.ts';
import { reportOf, ttlReportOf, ttlText } from './operation-report.ts';
import { duration, keyCommand, operationSyntaxes } from './operation-syntax.ts';
import { parseTransaction, transactionReportOf } from './transaction.ts';
import { usageCommand } from './usage.ts';

const LIST_PAGE_SIZE = 1_000;

/** Creates the commands that read and write counters. */
export function dataCommands(terminal: Terminal): Command[] {
  const operations = operationSyntaxes().map(({ type, command, operation }) => {
    if (!isRead({ type })) withRequestIdFlag(command);
    if (type === 'add') withOnceFlags(command);
    return withAction(command, terminal, async (client, options) => {
      const parsed = operation();
      const once = onceOptionsOf(command);
      if (once !== undefined && parsed.type === 'add') {
        const { key, delta, min, max, ttlMs, saturate } = parsed;
        const result = await client.add(key, delta, {
          ...options,
          ...once,
          min,
          max,
          ttlMs,
          saturate,
        });
        return result.duplicate ? duplicateReportOf(result) : reportOf(parsed, result);
      }
      if (parsed.type !== 'get') return reportOf(parsed, await client.execute(parsed, options));
      const result = client.execute(parsed, options);
      await warnAboutGet(client, parsed.key, result, terminal);
      return reportOf(parsed, await result);
    });
  });
  return [
    ...operations,
    drawCommand(terminal),
    setCommand(terminal),
    ttlCommand(terminal),
    listCommand(terminal),
    describeCommand(terminal),
    usageCommand(terminal),
    transactionCommand(terminal),
  ];
}

function drawCommand(terminal: Terminal): Command {
  const { command, operation } = drawSyntax();
  return withAction(
    withOnceFlags(withRequestIdFlag(command)),
    terminal,
    async (client, options) => {
      const draw = operation();
      const once = onceOptionsOf(command);
      if (once === undefined) return drawReportOf(draw, await client.execute(draw, options));
      const result = await client.draw(draw.sources, draw.amount, { ...options, ...once });
      return result.duplicate ? duplicateReportOf(result) : drawReportOf(draw, result);
    },
  );
}

/** Unlike `exchange`, it removes the old TTL, as Redis's SET and etcd's put do. */
function setCommand(terminal: Terminal): Command {
  const command = keyCommand('set')
    .alias('put')
    .description('Store a value, remove or replace the TTL, and print OK.')
    .argument('<value>', 'a 64-bit integer', counterValue)
    .option('--ttl <duration>', 'set a time to live (TTL), such as 30s or 1h30m', duration);
  return withAction(withRequestIdFlag(command), terminal, async (client, options) => {
    const [key, value] = command.processedArgs as [Key, bigint];
    const { ttl: ttlMs } = command.opts<{ readonly ttl?: number }>();
    await client.set(key, value, { ...options, ttlMs });
    return { json: { done: true }, text: 'OK', failure: undefined };
  });
}

function counterValue(text: string): bigint {
  if (/^[+-]?\d+$/.test(text)) return int64(text);
  throw new InvalidArgumentError(
    "expected a whole number; to store text, use redis-cli SET on the server's Redis port.",
  );
}

function ttlCommand(terminal: Terminal): Command {
  const command = keyCommand('ttl').description(
    'Print the remaining TTL of a key, or none. Exit code 5 if it is absent.',
  );
  return withAction(command, terminal, async (client) => {
    const [key] = command.processedArgs as [Key];
    const found = await client.lookup(key).catch(async (error: unknown) => {
      if (!(error instanceof AtomicError) || error.reason !== 'NOT_A_COUNTER') throw error;
      const { kind, ttlMs } = await client.describe(key);
      return { exists: kind !== 'none', ttlMs };
    });
    return ttlReportOf(key, found);
  });
}

function transactionCommand(terminal: Terminal): Command {
  const command = new Command('transaction')
    .description('Run operations in order, all or nothing, and print one value for each.')
    .argument(
      '<operations...>',
      "one quoted argument for each operation, such as 'add stock -1 --min 0'; names cannot " +
        'contain spaces',
    );
  return withAction(
    withOnceFlags(withRequestIdFlag(command)),
    terminal,
    async (client, options) => {
      const operations = parseTransaction(command.args);
      const once = onceOptionsOf(command);
      if (once === undefined)
        return transactionReportOf(operations, await client.transaction(operations, options));
      const result = await client.transaction(operations, { ...options, ...once });
      if (result.duplicate) return duplicateReportOf(result);
      const report = transactionReportOf(operations, result);
      return { ...report, json: { ...report.json, duplicate: false } };
    },
  );
}

function listCommand(terminal: Terminal): Command {
  const command = new Command('list')
    .description('Print the name, value, TTL and kind of each key, in no particular order.')
    .option('--prefix <text>', 'only names that start with this text')
    .option('--spent', 'print the values of counters without the amounts that reservations hold');
  return withCounterFlags(command, DEFAULT_TIMEOUT_MS).action(async () => {
    const flags = command.opts<
      CounterFlags & { readonly prefix?: string; readonly spent?: boolean }
    >();
    await using client = connect(connectOptionsOf(flags));
    const signal = terminal.stopSignal();
    const counters = client.list({
      prefix: flags.prefix,
      withSpent: flags.spent,
      pageSize: LIST_PAGE_SIZE,
      signal,
    });
    try {
      let isEmpty = true;
      for await (const counter of counters) {
        isEmpty = false;
        const { name, value, spent = value, ttlMs, isText, kind = 'unknown' } = counter;
        const columns = [printableName(name), isText ? 'text' : spent, ttlText(ttlMs), kind];
        terminal.print(flags.json === true ? jsonOf(counter) : columns.join('\t'));
      }
      if (isEmpty && flags.prefix?.includes('*') === true)
        terminal.warn(
          'atomic: no name starts with this text; --prefix is not a pattern, so omit the *',
        );
    } catch (error) {
      if (!signal.aborted) throw error;
      // No message, because this is the normal end of `atomic list | head`.
      terminal.setExitCode(EXIT.interrupted);
    }
  });
}
