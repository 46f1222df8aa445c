import { Command, Option } from 'commander';
import { connect, type AtomicClient } from '../../../../client/atomic-client.ts';
import { AtomicError } from '../../../../client/errors/atomic-error.ts';
import { EXIT } from '../../exit-code.ts';
import { isPermanent } from '../../load/permanent-errors.ts';
import { jsonOf, pauseFor, type Terminal } from '../../terminal.ts';
import { int64 } from '../arguments.ts';
import {
  connectOptionsOf,
  withCounterFlags,
  type CounterFlags,
} from '../counters/counter-flags.ts';

type TestFlags = CounterFlags & {
  readonly atomicOp: 'get' | 'set' | 'cas';
  readonly atomicId: bigint;
  readonly atomicVal: bigint;
  readonly atomicNewVal: bigint;
};

/** Pause before retrying a failure that had no effect. */
const RETRY_PAUSE_MS = 200;

/**
 * Creates `atomic test` (braft atomic_test), which runs one operation with exit codes for scripts.
 */
export function testCommand(terminal: Terminal): Command {
  const command = withCounterFlags(new Command('test'), 3_000)
    .summary('Run one operation for a test script of braft.')
    .description(
      'Run one operation for a test script (braft atomic_test). Exit codes: 0 success, 110 ' +
        'timed out (a write may have been applied), 5 compare-exchange mismatch, 255 invalid ' +
        'arguments or a permanent rejection. Other failures are retried.',
    )
    .addOption(
      new Option('--atomic-op <op>', 'operation').choices(['get', 'set', 'cas']).default('get'),
    )
    .addOption(int64Option('--atomic-id <id>', 'the counter'))
    .addOption(int64Option('--atomic-val <value>', 'value to set, or to expect'))
    .addOption(int64Option('--atomic-new-val <value>', 'value that cas stores'));
  return command.action(async () => {
    const flags = command.opts<TestFlags>();
    await using client = connect(connectOptionsOf(flags));
    terminal.setExitCode(await runUntilDecided(client, flags, terminal));
  });
}

/** Gives the default a description, because commander cannot print a bigint in the help. */
function int64Option(flags: string, description: string): Option {
  return new Option(flags, description).argParser(int64).default(0n, '0');
}

async function runUntilDecided(
  client: AtomicClient,
  flags: TestFlags,
  terminal: Terminal,
): Promise<number> {
  const stop = terminal.stopSignal();
  while (!stop.aborted) {
    try {
      return await runOnce(client, flags, terminal);
    } catch (error) {
      if (!(error instanceof AtomicError) || error.code === 'invalidArgument') throw error;
      terminal.warn(`atomic: ${error.message}`);
      if (error.code === 'timeout' || error.outcome === 'unknown') return EXIT.timedOut;
      if (isPermanent(error)) return EXIT.braftFailure;
      await pauseFor(RETRY_PAUSE_MS, stop);
    }
  }
  return EXIT.braftFailure;
}

async function runOnce(
  client: AtomicClient,
  flags: TestFlags,
  terminal: Terminal,
): Promise<number> {
  const { atomicOp, atomicId: id, atomicVal, atomicNewVal: newValue, json } = flags;
  const print = (result: object, text?: bigint): void => {
    if (json === true) terminal.print(jsonOf({ operation: atomicOp, id, ...result }));
    else if (text !== undefined) terminal.print(text.toString());
  };
  switch (atomicOp) {
    case 'get': {
      const value = await client.get(id);
      print({ value }, value);
      return EXIT.done;
    }
    case 'set':
      print({ oldValue: await client.exchange(id, atomicVal), newValue: atomicVal });
      return EXIT.done;
    case 'cas': {
      const values = { expectedValue: atomicVal, newValue };
      const result = await client.compareExchange(id, values);
      print(result);
      return result.exchanged ? EXIT.done : EXIT.mismatch;
    }
  }
}
