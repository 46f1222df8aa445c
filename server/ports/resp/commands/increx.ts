// INCREX, the bounded increment of Redis 8.8.
import { OVERFLOW } from '../../../../proto/counters/results.ts';
import type { RowOperation } from '../../../../proto/counters/operation.ts';
import { add } from '../../../../proto/counters/operations/add.ts';
import { REPLACE_TTL } from '../../../../proto/counters/rows.ts';
import { array, error, integer } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, firstKey, integerOf, syntaxError } from './arguments.ts';
import {
  CommandError,
  LimitError,
  WRITES_KEY,
  planOne,
  type CommandContext,
  type DataCommands,
  type Plan,
} from './command.ts';
import { NO_EXPIRY, isTimeUnit, optionExpiryOf, type ExpiryTime } from './expiry-time.ts';

export const INCREX_COMMANDS: DataCommands = {
  increx: { ...WRITES_KEY, arity: -2, plan: planIncrex },
};

type Options = {
  delta: bigint;
  time?: ExpiryTime;
  /** The other options and their unparsed values, which are empty for a flag. */
  readonly given: Map<string, string>;
};

const FLAGS: ReadonlySet<string> = new Set(['saturate', 'persist', 'enx']);

function planIncrex(request: Request, context: CommandContext): Plan {
  const options = parseOptions(request);
  const { delta, time, given } = options;
  const { min, max } = boundsOf(options);
  if (given.has('enx') && time === undefined) {
    throw new CommandError('ERR ENX flag requires an expiration');
  }
  const expiry = time === undefined ? NO_EXPIRY : optionExpiryOf(time, 'increx', context);
  const replacesTtl = given.has('persist') || (time !== undefined && !given.has('enx'));
  const modifiers = expiry.modifiers | (replacesTtl ? REPLACE_TTL : 0);
  const key = firstKey(request);
  const saturate = given.has('saturate');
  const operation: RowOperation = {
    type: 'add',
    key,
    delta,
    min,
    max,
    saturate,
    ...expiry,
    modifiers,
  };
  return planOne(operation, (result) => {
    if (saturate && result.status === OVERFLOW)
      return error('ERR applied increment would overflow');
    const { value, applied, added = applied ? delta : 0n } = add.api.result(result, operation);
    return array([integer(value), integer(added)]);
  });
}

function boundsOf({ given }: Options): { min: bigint | undefined; max: bigint | undefined } {
  const [min, max] = ['lbound', 'ubound'].map((option) => {
    const text = given.get(option);
    return text === undefined ? undefined : integerOf(text, option.toUpperCase());
  });
  if (min !== undefined && max !== undefined && min > max) {
    throw new CommandError("ERR LBOUND can't be greater than UBOUND");
  }
  return { min, max };
}

function parseOptions(request: Request): Options {
  const options: Options = { delta: 1n, given: new Map() };
  for (let at = 2; at < request.length; at++) {
    const option = argument(request, at).toLowerCase();
    if (conflicts(option, options)) throw syntaxError();
    if (FLAGS.has(option)) options.given.set(option, '');
    else setOption(options, option, argument(request, ++at));
  }
  return options;
}

function conflicts(option: string, { time, given }: Options): boolean {
  if (given.has(option)) return true;
  if (option === 'persist') return time !== undefined || given.has('enx');
  if (isTimeUnit(option)) return time !== undefined || given.has('persist');
  return option === 'enx' && given.has('persist');
}

function setOption(options: Options, option: string, text: string): void {
  options.given.set(option, text);
  if (isTimeUnit(option)) {
    options.time = { unit: option, text };
  } else if (option === 'byint') {
    options.delta = integerOf(text, 'Increment');
  } else if (option === 'byfloat') {
    throw new LimitError('ERR BYFLOAT is not supported; count in a smaller unit with BYINT');
  } else if (option !== 'lbound' && option !== 'ubound') {
    throw syntaxError();
  }
}
