import { Buffer } from 'node:buffer';
import { Argument, Command, InvalidArgumentError } from 'commander';
import {
  canonicalKey,
  REQUEST_ID_BYTES_MAX,
  TTL_MS_MAX,
  type Key,
  type Operation,
} from '../../../proto/counters/operation.ts';
import { checkOperation } from '../../../proto/counters/validation.ts';
import { CommandError, EXIT } from '../exit-code.ts';
import { int64 } from './arguments.ts';

/** The command of one operation, without connection flags, and a getter for what it has parsed. */
export type OperationSyntax = { readonly command: Command; readonly operation: () => Operation };

const DURATION_UNITS_MS = new Map([
  ['ms', 1],
  ['s', 1_000],
  ['m', 60_000],
  ['h', 3_600_000],
  ['d', 86_400_000],
]);
const DURATION_PART = /(\d{1,15})(ms|s|m|h|d) ?/g;

/** The word for "no TTL", in arguments and in output. */
export const NO_TTL = 'none';

/** Creates the syntax of every operation. Each can parse one command line. */
export function operationSyntaxes(): OperationSyntax[] {
  return [add(), get(), exchange(), compareExchange(), deletion(), expire()];
}

function add(): OperationSyntax {
  const delta = new Argument('[delta]', 'a 64-bit integer, which may be negative');
  const command = keyCommand('add')
    .description('Add to a counter and print the new value.')
    .addArgument(delta.argParser(int64).default(1n, '1'))
    .option('--min <value>', 'change nothing if the result would be lower (exit code 7)', int64)
    .option('--max <value>', 'change nothing if the result would be higher (exit code 7)', int64)
    .option('--ttl <duration>', 'set a TTL, such as 30s or 1h30m, if the key has none', duration);
  const operation = (): Operation => {
    const [key, delta] = command.processedArgs as [Key, bigint];
    const { min, max, ttl } = command.opts<{ min?: bigint; max?: bigint; ttl?: number }>();
    if (min !== undefined && max !== undefined && min > max) {
      const message = `--min ${min} is greater than --max ${max}; lower --min or raise --max`;
      throw new CommandError(message, EXIT.badInput);
    }
    return { type: 'add', key, delta, min, max, ttlMs: ttl };
  };
  return { command, operation };
}

function get(): OperationSyntax {
  const command = keyCommand('get').description('Print the value of a counter; 0 if it is absent.');
  return { command, operation: () => ({ type: 'get', key: command.processedArgs[0] as Key }) };
}

function exchange(): OperationSyntax {
  const command = keyCommand('exchange')
    .description('Store a value and print the previous value.')
    .argument('<value>', 'a 64-bit integer', int64)
    .option('--ttl <duration>', 'replace the TTL, such as 30s or 1h30m', duration)
    .option('--if-absent', 'change nothing if the key exists (exit code 5)');
  const operation = (): Operation => {
    const [key, value] = command.processedArgs as [Key, bigint];
    const { ttl, ifAbsent } = command.opts<{ ttl?: number; ifAbsent?: boolean }>();
    return { type: 'exchange', key, value, ttlMs: ttl, ifAbsent };
  };
  return { command, operation };
}

function compareExchange(): OperationSyntax {
  const command = keyCommand('cas')
    .alias('compare-exchange')
    .description('Store <new> if the value is <expected>, and print the previous value.')
    .argument('<expected>', 'change nothing if the value differs (exit code 5)', int64)
    .argument('<new>', 'a 64-bit integer', int64);
  const operation = (): Operation => {
    const [key, expectedValue, newValue] = command.processedArgs as [Key, bigint, bigint];
    return { type: 'compareExchange', key, expectedValue, newValue };
  };
  return { command, operation };
}

function deletion(): OperationSyntax {
  const command = keyCommand('delete')
    .description('Delete a counter and print its value; 0 if it was absent.')
    .option('--expected <value>', 'change nothing if the value differs (exit code 5)', int64);
  const operation = (): Operation => {
    const [key] = command.processedArgs as [Key];
    return { type: 'delete', key, expectedValue: command.opts<{ expected?: bigint }>().expected };
  };
  return { command, operation };
}

function expire(): OperationSyntax {
  const command = keyCommand('expire')
    .description('Set or clear the time to live (TTL) of a counter, and print it.')
    .argument('<duration>', `such as 30s, 1h30m or 7d, or ${NO_TTL} to clear the TTL`, (text) =>
      text === NO_TTL ? text : duration(text),
    );
  const operation = (): Operation => {
    const [key, ttl] = command.processedArgs as [Key, number | typeof NO_TTL];
    return { type: 'expire', key, ttlMs: ttl === NO_TTL ? undefined : ttl };
  };
  return { command, operation };
}

/** Creates a command whose first argument is a key. */
export function keyCommand(name: string): Command {
  return new Command(name).argument('<key>', 'name or numeric ID of the counter', parseKey);
}

function parseKey(text: string): Key {
  const problem = checkOperation({ type: 'get', key: text });
  if (problem !== undefined) throw new InvalidArgumentError(`it ${problem.text}.`);
  // Node.js decodes invalid bytes in arguments as U+FFFD, which would merge different names.
  if (text.includes('\uFFFD')) {
    throw new InvalidArgumentError('it is not valid UTF-8 or contains U+FFFD; use another name.');
  }
  return canonicalKey(text);
}

/** Parses a duration such as `500ms` or `1h30m` to milliseconds. */
function duration(text: string): number {
  if (text === '' || text.replace(DURATION_PART, '') !== '') {
    throw new InvalidArgumentError(
      'expected whole numbers with the units ms, s, m, h or d, such as 30s or 1h30m.',
    );
  }
  let ms = 0;
  for (const [, amount, unit = ''] of text.matchAll(DURATION_PART)) {
    ms += Number(amount) * (DURATION_UNITS_MS.get(unit) ?? NaN);
  }
  if (ms >= 1 && ms <= TTL_MS_MAX) return ms;
  throw new InvalidArgumentError('expected a duration from 1ms to 100 years (36525d).');
}

/** Parses `--request-id`. An empty ID is rejected because it is usually an unset shell variable. */
export function requestId(text: string): string {
  const bytes = Buffer.byteLength(text);
  if (bytes >= 1 && bytes <= REQUEST_ID_BYTES_MAX) return text;
  throw new InvalidArgumentError(`expected 1 to ${REQUEST_ID_BYTES_MAX} bytes, such as a UUID.`);
}
