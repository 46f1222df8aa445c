import { Buffer } from 'node:buffer';
import { Argument, Command, InvalidArgumentError, Option } from 'commander';
import {
  canonicalKey,
  INT64_MAX,
  REQUEST_ID_BYTES_MAX,
  TTL_MS_MAX,
  type Key,
  type Operation,
} from '../../../../common/counters/operation.ts';
import { findField, type Field } from '../../../../common/counters/operations/layout.ts';
import {
  CLIENT_OPERATIONS,
  OPERATION_TYPES,
  wordsOf,
  type OperationType,
} from '../../../../common/counters/operations/table.ts';
import { checkKey, operationOf, type Dialect } from '../../../../common/counters/validation.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { flagOf, int64 } from '../arguments.ts';

/** The command of one operation, without connection flags, and a getter for what it has parsed. */
export type OperationSyntax = {
  readonly type: OperationType;
  readonly command: Command;
  readonly operation: () => Operation;
};

const DURATION_UNITS_MS = new Map([
  ['ms', 1],
  ['s', 1_000],
  ['m', 60_000],
  ['h', 3_600_000],
  ['d', 86_400_000],
]);
/** Seconds can have a fraction, as in the TTLs that the commands print. */
const DURATION_PART = /(\d{1,15}(?:\.\d{1,3}(?=s))?)(ms|s|m|h|d) ?/g;

/** The word for "no TTL", in arguments and in output. */
export const NO_TTL = 'none';

/** The names of the Redis commands that have the same effect on a counter. */
const ALIASES: Partial<Record<OperationType, readonly string[]>> = {
  add: ['incr', 'incrby'],
  delete: ['del'],
};

/** Creates the syntax of every operation. Each can parse one command line. */
export function operationSyntaxes(): OperationSyntax[] {
  const syntaxes = OPERATION_TYPES.map(syntaxOf);
  for (const { type, command } of syntaxes) command.aliases(ALIASES[type] ?? []);
  return [...syntaxes, decrementSyntax()];
}

/** `decr` is `add` with the opposite delta. */
function decrementSyntax(): OperationSyntax {
  const { type, command, operation: parsed } = syntaxOf('add');
  command
    .name('decr')
    .alias('decrby')
    .description('Subtract from a counter and print the new value.');
  const operation = (): Operation => {
    const delta = -(command.processedArgs[1] as bigint);
    if (delta > INT64_MAX) {
      throw new ExitError(`<delta>: expected at least ${-INT64_MAX}`, EXIT.badInput);
    }
    return { ...parsed(), type: 'add', delta };
  };
  return { type, command, operation };
}

function syntaxOf(type: OperationType): OperationSyntax {
  const { layout, api } = CLIENT_OPERATIONS[type];
  const { name, summary, help } = api.command;
  const command = keyCommand(name ?? wordsOf(type, '-')).description(summary);
  if (name !== undefined) command.alias(wordsOf(type, '-'));
  const getters = layout.clientFields.map((field) => {
    const declare = field.isPositional ? declareArgument : declareFlag;
    return { name: field.name, get: declare(command, field, help[field.name]) };
  });
  const dialect: Dialect = {
    nameOf: (field) =>
      findField(layout.clientFields, field)?.isPositional === true
        ? `<${flagOf(field)}>`
        : `--${flagOf(field)}`,
    error: (message) => new ExitError(message, EXIT.badInput),
  };
  const operation = (): Operation => {
    const values = Object.fromEntries(getters.map(({ name, get }) => [name, get()]));
    return operationOf({ ...values, type, key: command.processedArgs[0] as Key }, dialect);
  };
  return { type, command, operation };
}

/** Returns a getter for the parsed value. An argument that may be undefined accepts `none`. */
function declareArgument(command: Command, field: Field, help?: string): () => unknown {
  const { name, kind, isAlwaysSet, defaultValue } = field;
  const parse = kind === 'duration' ? duration : int64;
  const argument = new Argument(flagOf(name), help);
  argument.argParser((text) => (text === NO_TTL && !isAlwaysSet ? undefined : parse(text)));
  if (defaultValue !== undefined)
    argument.argOptional().default(defaultValue, String(defaultValue));
  const at = command.registeredArguments.length;
  command.addArgument(argument);
  return (): unknown => command.processedArgs[at];
}

/** Returns a getter for the parsed value. */
function declareFlag(command: Command, { name, kind }: Field, help?: string): () => unknown {
  const operand = { int64: ' <value>', duration: ' <duration>', boolean: '', text: ' <text>' }[
    kind
  ];
  const option = new Option(`--${flagOf(name)}${operand}`, help);
  if (kind !== 'boolean') option.argParser<unknown>(kind === 'duration' ? duration : int64);
  command.addOption(option);
  return (): unknown => command.getOptionValue(option.attributeName());
}

/** Creates a command whose first argument is a key. */
export function keyCommand(name: string): Command {
  return new Command(name).argument('<key>', 'name or numeric ID of the counter', parseKey);
}

export function parseKey(text: string): Key {
  return canonicalKey(parseName(text));
}

/** Parses the name of a counter or the ID of a reservation. */
export function parseName(text: string): string {
  const problem = checkKey(text);
  if (problem !== undefined) throw new InvalidArgumentError(`it ${problem}.`);
  // Node.js decodes invalid bytes in arguments as U+FFFD, which would merge different names.
  if (text.includes('\uFFFD')) {
    throw new InvalidArgumentError('it is not valid UTF-8 or contains U+FFFD; use another name.');
  }
  return text;
}

/** Parses a duration such as `500ms` or `1h30m` to milliseconds. */
export function duration(text: string): number {
  if (text === '' || text.replace(DURATION_PART, '') !== '') {
    throw new InvalidArgumentError(
      'expected whole numbers with the units ms, s, m, h or d, such as 30s or 1h30m.',
    );
  }
  let ms = 0;
  for (const [, amount, unit = ''] of text.matchAll(DURATION_PART)) {
    ms += Math.round(Number(amount) * (DURATION_UNITS_MS.get(unit) ?? NaN));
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
