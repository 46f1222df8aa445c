import { Argument, type Command } from 'commander';
import { connect, type AtomicClient } from '../../atomic-client.ts';
import { EXIT } from '../exit-code.ts';
import { jsonOf, type Terminal } from '../terminal.ts';
import { int64 } from './arguments.ts';
import { connectOptionsOf, withCounterFlags, type CounterFlags } from './counter-flags.ts';

/** A command that runs one operation and returns its output as JSON and as plain text. */
type DataCommand = {
  readonly description: string;
  readonly arguments: readonly string[];
  readonly run: (
    client: AtomicClient,
    values: readonly bigint[],
  ) => Promise<{ readonly json: object; readonly text: bigint; readonly mismatch?: string }>;
};

const COMMANDS: Readonly<Record<string, DataCommand>> = {
  get: {
    description: 'Print the value of a counter; 0 if it was never written.',
    arguments: ['id'],
    run: async (client, [id = 0n]) => {
      const value = await client.get(id);
      return { json: { id, value }, text: value };
    },
  },
  exchange: {
    description: 'Store a value and print the previous value.',
    arguments: ['id', 'value'],
    run: async (client, [id = 0n, newValue = 0n]) => {
      const oldValue = await client.exchange(id, newValue);
      return { json: { id, oldValue, newValue }, text: oldValue };
    },
  },
  cas: {
    description:
      'Store <new> if the value is <expected>, and print the previous value. Exit code 5 on a mismatch.',
    arguments: ['id', 'expected', 'new'],
    run: async (client, [id = 0n, expectedValue = 0n, newValue = 0n]) => {
      const { exchanged, oldValue } = await client.compareExchange(id, { expectedValue, newValue });
      const json = { id, exchanged, oldValue, newValue: exchanged ? newValue : oldValue };
      if (exchanged) return { json, text: oldValue };
      const mismatch = `${id} holds ${oldValue}, not ${expectedValue}: nothing was changed`;
      return { json, text: oldValue, mismatch };
    },
  },
};

/** Adds `atomic get`, `exchange` and `cas`, which run one operation each. */
export function addDataCommands(program: Command, terminal: Terminal): void {
  for (const [name, command] of Object.entries(COMMANDS))
    defineCommand(program.command(name), command, terminal);
}

function defineCommand(command: Command, data: DataCommand, terminal: Terminal): void {
  withCounterFlags(command, 1_000)
    .description(data.description)
    .option('--exactly-once', 'retry a write safely if its outcome is unknown');
  for (const name of data.arguments) {
    command.addArgument(new Argument(`<${name}>`, 'a 64-bit integer').argParser(int64));
  }
  command.action(async () => {
    const flags = command.opts<CounterFlags>();
    await using client = connect(connectOptionsOf(flags));
    const values: unknown[] = command.processedArgs;
    const result = await data.run(
      client,
      values.filter((value) => typeof value === 'bigint'),
    );
    terminal.print(flags.json === true ? jsonOf(result.json) : result.text.toString());
    if (result.mismatch === undefined) return;
    terminal.warn(`atomic: ${result.mismatch}`);
    terminal.setExitCode(EXIT.mismatch);
  });
}
