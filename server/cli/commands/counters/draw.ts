// The syntax and the output of `draw`, as a command and as an operation of a transaction.
import { Command, InvalidArgumentError } from 'commander';
import type { DrawOperation, DrawResult, Source } from '../../../../client/api/call-types.ts';
import { drawOperations } from '../../../../common/counters/draws.ts';
import type { Dialect } from '../../../../common/counters/validation.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { flagOf, int64 } from '../arguments.ts';
import { keyText, type Report } from './operation-report.ts';
import { duration, parseKey } from './operation-syntax.ts';

const NAMES: Readonly<Record<string, string>> = { amount: '<amount>', sources: '--from' };

const DIALECT: Dialect = {
  nameOf: (field) => NAMES[field] ?? `--${flagOf(field)}`,
  error: (message) => new ExitError(message, EXIT.badInput),
};

/** Returns the command without connection flags, and a getter for what it has parsed. */
export function drawSyntax(): {
  readonly command: Command;
  readonly operation: () => DrawOperation;
} {
  const sources: Source[] = [];
  // Commander calls the parsers in the order of the flags.
  const ofLastSource =
    (field: 'min' | 'max' | 'ttlMs', parse: (text: string) => unknown) =>
    (text: string): string => {
      const last = sources.pop();
      if (last === undefined || field in last)
        throw new InvalidArgumentError('give it once, after the --from to which it belongs.');
      sources.push({ ...last, [field]: parse(text) });
      return text;
    };
  const command = new Command('draw')
    .description('Take an amount from counters in order, and print what each gave.')
    .argument('<amount>', 'change nothing if the counters have less (exit code 7)', int64)
    .requiredOption(
      '--from <key>',
      'a counter, which counts up without a bound; repeat it for up to 16',
      (text) => sources.push({ key: parseKey(text) }),
    )
    .option('--max <value>', 'the last --from counts up to this value', ofLastSource('max', int64))
    .option(
      '--min <value>',
      'the last --from counts down to this value',
      ofLastSource('min', int64),
    )
    .option(
      '--ttl <duration>',
      'set a TTL on the last --from, if it gives something and has none',
      ofLastSource('ttlMs', duration),
    );
  const operation = (): DrawOperation => {
    const draw = { type: 'draw', amount: command.processedArgs[0] as bigint, sources } as const;
    // The client would name its own arguments in an error, instead of the flags.
    drawOperations(draw, DIALECT);
    return draw;
  };
  return { command, operation };
}

export function drawReportOf({ amount, sources }: DrawOperation, result: DrawResult): Report {
  if (result.applied) return { json: result, text: result.amounts.join(' '), failure: undefined };
  const found = sources.map(({ key }, at) => `${keyText(key)} holds ${result.values[at] ?? 0n}`);
  const message = `the counters cannot give ${amount}: ${found.join(', ')}; nothing was changed`;
  return { json: result, text: undefined, failure: new ExitError(message, EXIT.outOfBounds) };
}
